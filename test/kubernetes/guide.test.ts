/** The commands of docs/guides/kubernetes.md, and then the rest of the shop. The tests build on each other. */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { cpSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { RequestDetail } from "../../observe/contract.ts";
import { readMeshText } from "../../rehearsal/files/mesh-file.ts";
import { Mesh } from "../../rehearsal/mesh.ts";
import { isMissing } from "../programs/programs.ts";
import { installGatewayApi } from "./gateway-api.ts";
import { addProgram, toolsImage } from "./images.ts";
import { ADDRESSES, type Host, until } from "./lab.ts";
import { grapevine, rolledOut } from "./mesh.ts";
import { COMPLAINT, runAsReader } from "./reader.ts";
import { east, HAS_NO_LAB, lab } from "./shared-lab.ts";
import { answers, curl } from "./workloads.ts";

const SHOP = "examples/bookstore";
const SHOPPER = "bookstore/shopper";
const PYTHON = "/usr/bin/python3";
const work = lab.file("guide");
const GUIDE = readFileSync("docs/guides/kubernetes.md", "utf8");
const blocks = [...GUIDE.matchAll(/^```sh\n(.*?)^```/gms)].map(([, text]) => text ?? "");
const used = new Set<string>();
let installedAtMs = 0;

function blockWith(words: string): string {
  const block = blocks.find((each) => each.includes(words));
  if (block === undefined) throw new Error(`the guide has no block with "${words}"`);
  return block;
}

/** Runs the block that contains these words. */
function follow(
  words: string,
  host: Host = "lab",
  around = (block: string) => block,
): Promise<string> {
  const block = blockWith(words);
  used.add(block);
  const env = {
    REGISTRY: "localhost",
    TAG: "test",
    BRIDGE: ADDRESSES.n1,
    GRAPEVINE_CA_PASSPHRASE: "",
  };
  const script = `cd ${work}; PATH=${work}/bin:$PATH; ${around(block)}`;
  return runAsReader(lab, host, script, env);
}

async function loadShop(): Promise<void> {
  const root = join(work, "layer");
  cpSync(SHOP, join(root, "shop"), { recursive: true });
  const env = {
    ...process.env,
    CGO_ENABLED: "0",
    GOTOOLCHAIN: "local",
    GOFLAGS: "-buildvcs=false",
  };
  execFileSync("go", ["build", "-o", "reviews"], { cwd: join(root, "shop/reviews"), env });
  addProgram(root, "python3", PYTHON);
  const library = execFileSync(
    PYTHON,
    ["-c", "import sysconfig; print(sysconfig.get_path('stdlib'), end='')"],
    { encoding: "utf8" },
  );
  const filter = (path: string) => !/\/(?:config-[^/]*|test|sitecustomize\.py)$/.test(path);
  cpSync(library, join(root, library), { recursive: true, filter });
  await lab.load({
    name: "localhost/bookstore:1",
    layers: [...toolsImage(lab.folder).layers, root],
  });
}

const apply = (name: string) => east.kubectl("apply", "-f", `${SHOP}/policies/${name}.yaml`);
const as = (user: string, url = "storefront:9080/books/1") => `-H x-user:${user} ${url}`;
/** The same page, again and again. */
const pages = (count: number) =>
  east.exec(SHOPPER, `curl -sS -m 30 'storefront:9080/books/1#[1-${count}]' 2>&1; true`);
const SECOND = "reviews-v2:9080/reviews/1";

describe.skipIf(HAS_NO_LAB || isMissing("go", "python3"))("the guide", () => {
  beforeAll(async () => {
    rmSync(work, { recursive: true, force: true });
    mkdirSync(join(work, "bin"), { recursive: true });
    for (const name of ["packaging", "examples"]) symlinkSync(resolve(name), join(work, name));
    const command = `#!/bin/sh\nexec node ${lab.file("agent-layer/opt/grapevine/app/grapevine.js")} "$@"\n`;
    writeFileSync(join(work, "bin/grapevine"), command, { mode: 0o755 });
    await loadShop();
    await installGatewayApi(east);
  });
  afterAll(async () => {
    await lab.attempt("h1", [
      "sh",
      "-c",
      `kill $(cat ${work}/jobs); ${work}/bin/grapevine leave; rm -rf /var/lib/grapevine`,
    ]);
    await east.kubectl("delete", "namespace", "bookstore", "--wait=false", "--ignore-not-found");
  });

  it("leads from nothing to a canary", async () => {
    await follow("helm upgrade --install");
    await rolledOut(east);
    installedAtMs = Date.now();
    await follow("create namespace bookstore");
    await follow("shift.yaml");
    const [, promised] = /# (\d+)$/m.exec(blockWith("grep -c")) ?? [];
    await until(async () => (await follow("grep -c")) === `${promised}\n`);
    // The route has arrived. A random split would not give that count again and again.
    for (let round = 0; round < 3; round += 1)
      expect(await follow("grep -c")).toBe(`${promised}\n`);
    expect((await pages(20)).match(/Middlemarch.*"v[12]"/g)).toHaveLength(20);
    const shown = await follow("grapevine services");
    expect(shown).toMatch(/^\W*The mesh is healthy/);
    expect(shown).toMatch(/^members +\d+ alive/m);
    expect(shown).toMatch(/reviews-v2-\S+ .*k8s-n[12]-[ab]/);
  });

  it("moves the catalog to a bare host, which also calls pods", async () => {
    await follow("ca issue");
    await follow("--identity", "h1", (block) => `exec >h1.log 2>&1; ${block}\necho $! >jobs`);
    await until(async () => / h1 /.test(await grapevine(east, "n1", "services bookstore/catalog")));
    await follow("--replicas 0");
    await east.kubectl(
      "-n",
      "bookstore",
      "wait",
      "--for=delete",
      "pod",
      "-l",
      "app=catalog",
      "--timeout=200s",
    );
    await answers(east, SHOPPER, as("anyone"), /Middlemarch/);
    const fromHost = [
      "curl",
      "-sSf",
      "-x",
      "127.0.0.1:15001",
      "http://ratings.bookstore.mesh:9080/ratings/1",
    ];
    expect(await until(() => lab.run("h1", fromHost))).toContain('"stars":5');
    // In a lab that is kept, agents still look for the host of an earlier run.
    const log = readFileSync(join(work, "h1.log"), "utf8").replace(
      /.*expected at this address.*/g,
      "",
    );
    expect(log.match(COMPLAINT)).toBeNull();
    expect(await follow("grapevine services")).toMatch(/^\W*The mesh is healthy/);
    expect(blocks.filter((block) => !used.has(block))).toEqual([]);
  });

  it("routes by version", async () => {
    await apply("by-version");
    await until(async () => !(await pages(12)).includes('"v2"'));
    await answers(east, SHOPPER, as("tester"), /"stars": 5.*"v2"/);
  });

  it("connects the calls of a page to one trace, across pods and the host", async () => {
    const trace = randomBytes(16).toString("hex");
    await curl(east, SHOPPER, `-H traceparent:00-${trace}-0123456789abcdef-01 ${as("tester")}`);
    await until(async () => {
      const ask = `curl -s --unix-socket /run/grapevine/agent.sock http://agent/v1/mesh/requests/${trace}`;
      const { hops } = JSON.parse(
        await east.exec("grapevine-system/grapevine-bridge-0", ask),
      ) as RequestDetail;
      expect(
        hops.map(({ depth, record }) => [depth, record.caller?.split("/").at(-1), record.path]),
      ).toEqual([
        [0, "shopper", "/books/1"],
        [1, "storefront", "/books/1"],
        [1, "storefront", "/reviews/1"],
        [2, "reviews", "/ratings/1"],
      ]);
    }, 30_000);
  });

  it("is captured for a rehearsal, which knows that the catalog has one host", async () => {
    await pages(60);
    const capture =
      "kubectl -n grapevine-system exec ds/grapevine-agent -- grapevine sim capture >mesh.yaml";
    expect(readFileSync("docs/guides/rehearsal.md", "utf8")).toContain(capture);
    const rehearse = "bin/grapevine sim try mesh.yaml 'kill h1' --for 10s --seeds 1 --json";
    // The agents still remember the requests of other test files.
    const last = `--last ${Math.ceil((Date.now() - installedAtMs) / 1_000)}s`;
    const { result } = JSON.parse(
      await lab.run("lab", ["bash", "-ec", `cd ${work}; ${capture} ${last}; ${rehearse}`]),
    );
    const text = readFileSync(join(work, "mesh.yaml"), "utf8");
    expect(text).not.toMatch(/\/books\b|tester|did not answer/);
    expect(text).toContain("HTTPRoute reviews changed");
    const { services, namespace } = new Mesh(readMeshText(text, "mesh.yaml"));
    const own = (name: string) => (namespace === "bookstore" ? name : `bookstore/${name}`);
    const callees = services
      .get(own("storefront"))
      ?.steps.flat()
      .map(({ to }) => to);
    expect(new Set(callees)).toEqual(new Set([own("catalog"), own("reviews")]));
    expect(services.get(own("reviews-v2"))?.steps.flat()).toMatchObject([{ to: own("ratings") }]);
    expect(services.get(own("catalog"))?.hosts).toEqual(["h1"]);
    expect(result.causes[0].cause).toMatch(new RegExp(`^${own("catalog")}: `));
  });

  it("mirrors requests", async () => {
    await apply("mirror");
    await until(async () => {
      expect(await curl(east, SHOPPER, as("anyone", "storefront:9080/books/777"))).toContain(
        '"v1"',
      );
      return (await east.kubectl("-n", "bookstore", "logs", "deployment/reviews-v2")).includes(
        "/reviews/777",
      );
    });
  });

  it("injects a fault for one user, and ends a slow call", async () => {
    for (const name of ["fault", "timeout"]) await apply(name);
    await answers(east, SHOPPER, as("unlucky", SECOND), /"error":503/);
    await until(async () =>
      /"error":504/.test(await curl(east, SHOPPER, as("patient", SECOND), 10)),
    );
    await answers(east, SHOPPER, as("anyone", SECOND), /"stars":5/);
  });

  it("admits only reviews to ratings", async () => {
    await apply("access");
    await answers(east, SHOPPER, "ratings:9080/ratings/1", /does not admit/);
    await answers(east, SHOPPER, as("anyone", SECOND), /"stars":5/);
  });

  it("accepts the policies under Protection, and lists the ports that they close", async () => {
    await east.apply(/^```yaml\n(.*?)^```/ms.exec(GUIDE)?.[1] ?? "");
    const accepted = ["wait", "--for=condition=Accepted", "accesspolicy/metrics", "--timeout=90s"];
    await east.kubectl("-n", "bookstore", ...accepted);
    const [, command] = /^\$ (.*kubernetes ports)$/m.exec(GUIDE) ?? [];
    const shown = await runAsReader(lab, "lab", `PATH=${work}/bin:$PATH; ${command}`);
    expect(shown).toMatch(/^bookstore\/ratings-\S+ +9080 +refused +reachable +ratings$/m);
    expect(shown).toMatch(/^bookstore\/shopper +others +refused +closed/m);
  });
});
