/** From the chart and image of a release to this version and back, as docs/guides/upgrading.md says, while clients call. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Pod } from "../../agent/kubernetes/objects.ts";
import { buildRelease } from "../compatibility/build-release.ts";
import { AGENT_IMAGE, until } from "./lab.ts";
import { CHART, findings, grapevine, rolledOut, SYSTEM } from "./mesh.ts";
import { runAsReader } from "./reader.ts";
import { GRAPEVINE } from "./routes-guide.ts";
import { east, HAS_NO_LAB, IS_LONG, lab } from "./shared-lab.ts";
import { allReady, answers, curl, object, pod, startCalls } from "./workloads.ts";

const RELEASE = {
  name: "1f3ea542",
  commit: "1f3ea542adbfb26148e02a61251be9a2995aea0a",
  folder: resolve("build/releases/1f3ea542-packaged"),
};
/** The guide exempts `metrics` and `admin`. Only callers outside the mesh use the former, and only those in it the latter. */
const PORTS = { web: 9080, opaque: 9081, headless: 9082, metrics: 9090, unused: 9091, admin: 9100 };
const UNDECLARED = 9200;
const SERVER = `for (const port of ${JSON.stringify([...Object.values(PORTS), UNDECLARED])})
  require("node:http").createServer(({ headers }, response) => response.end(headers["grapevine-caller"] ?? "plaintext")).listen(port);`;
/** From the callers' node to the server's. Whichever node is first, one direction has the old caller and one the new. */
const DIRECTIONS = [
  ["n1", "n2"],
  ["n2", "n1"],
] as const;
/** TCP connections end with the agent that carries them. */
const CUT = / kept (?:read ECONNRESET|socket hang up|write EPIPE)$/;
/** The release keeps a connection to a pod's address on the agent that the pod's node had when it was opened. */
const STALE = / kept (?:503 .*leaving|503 .*has no instance|404 no instance)/;
const addresses = new Map<string, string>();

interface Flow {
  readonly name: string;
  readonly from: string;
  readonly url: string;
  readonly isRefused?: boolean;
  /** The failures of which the guide warns. */
  readonly announced?: RegExp;
}

function flowsBetween(here: string, there: string): Flow[] {
  const [web, stranger, outsider] = [
    `shop/web-${here}`,
    `shop/stranger-${here}`,
    `outside/${here}`,
  ];
  const service = `http://reviews-${there}.shop`;
  const at = (port: number) => `http://${addresses.get(there)}:${port}`;
  const flows: Flow[] = [
    { name: "HTTP", from: web, url: service },
    { name: "HTTP on one node", from: web, url: `http://reviews-${here}` },
    { name: "TCP", from: web, url: `${service}:81`, announced: CUT },
    { name: "a headless Service", from: web, url: at(PORTS.headless), announced: STALE },
    { name: "an unlisted port", from: web, url: at(PORTS.admin), announced: CUT },
    { name: "an exempt port", from: outsider, url: at(PORTS.metrics) },
    { name: "a stranger", from: stranger, url: service, isRefused: true },
    { name: "a stranger at the pod", from: stranger, url: at(PORTS.web), isRefused: true },
    { name: "plaintext", from: outsider, url: service, isRefused: true },
  ];
  return flows.map((flow) => ({ ...flow, name: `${flow.name} from ${here}` }));
}

/** The release packages itself, with its own code. */
async function loadRelease(): Promise<void> {
  buildRelease(RELEASE, { hasTools: true });
  const archive = join(RELEASE.folder, "image.tar");
  const script = `import { agentImage, writeImage } from "./test/kubernetes/images.ts";
    writeImage(await agentImage(process.cwd(), "localhost/grapevine:${RELEASE.name}"), "${archive}");`;
  for (const args of [["dashboard/build.ts"], ["--input-type=module", "-e", script]]) {
    execFileSync(process.execPath, args, { cwd: RELEASE.folder });
  }
  await lab.loadArchive(archive);
}

/** The release must find nothing that this version has stored. */
async function removeMesh(): Promise<void> {
  await east.helm("uninstall", "grapevine", "-n", SYSTEM, "--wait", "--ignore-not-found");
  await east.kubectl("delete", "namespace", SYSTEM, "shop", "outside", "--ignore-not-found");
  await east.kubectl("delete", "-f", `${CHART}/crds`, "--ignore-not-found");
  for (const node of east.nodes) await lab.run(node, ["rm", "-rf", "/var/lib/grapevine-node"]);
}

function objectsOn(node: string): object[] {
  const app = `reviews-${node}`;
  const service = (name: string, spec: object) =>
    object("v1", "Service", `shop/${name}`, { spec: { selector: { app }, ...spec } });
  const container = {
    command: ["node", "-e", SERVER],
    ports: Object.entries(PORTS).map(([name, containerPort]) => ({ name, containerPort })),
    readinessProbe: { httpGet: { port: UNDECLARED }, periodSeconds: 1, timeoutSeconds: 10 },
  };
  const ports = [
    { name: "http", port: 80, targetPort: "web" },
    { name: "opaque", port: 81, targetPort: "opaque" },
  ];
  return [
    service(app, { ports }),
    service(`peers-${node}`, {
      clusterIP: "None",
      ports: [{ name: "http", port: PORTS.headless }],
    }),
    ...pod(`shop/${app}`, node, { container, spec: { terminationGracePeriodSeconds: 1 } }),
    ...pod(`shop/web-${node}`, node, { account: "web" }),
    ...pod(`shop/stranger-${node}`, node),
    ...pod(`outside/${node}`, node),
  ];
}

async function startShop(): Promise<void> {
  const labels = { "grapevine.dev/mesh": "enabled" };
  const spec = { allow: [{ from: ["shop/web"] }] };
  await east.apply([
    object("v1", "Namespace", "shop", { metadata: { name: "shop", labels } }),
    object("v1", "Namespace", "outside"),
    object("grapevine.dev/v1", "AccessPolicy", "shop/all", { spec }),
    ...east.nodes.flatMap(objectsOn),
  ]);
  for (const namespace of ["shop", "outside"]) await allReady(east, namespace);
  for (const [here, there] of DIRECTIONS) {
    const { status } = await east.get<Pod>("-n", "shop", `pod/reviews-${there}`);
    addresses.set(there, status?.podIP ?? "");
    for (const url of [
      `reviews-${here}`,
      `reviews-${there}`,
      `${status?.podIP}:${PORTS.headless}`,
    ]) {
      await answers(east, `shop/web-${here}`, url, /sa\/web$/);
    }
    await answers(east, `shop/stranger-${here}`, `reviews-${there}`, /does not admit/);
  }
}

/** Waits until exactly these ports of both servers answer callers outside the mesh. */
function expectOpen(...expected: readonly number[]): Promise<void> {
  const dial = async ([here, there]: (typeof DIRECTIONS)[number]) => {
    const ports = [...Object.values(PORTS), UNDECLARED].join(" ");
    const one = `curl -so /dev/null -m 3 ${addresses.get(there)}:$port && echo $port`;
    const open = await east.exec(`outside/${here}`, `for port in ${ports}; do ${one} & done; wait`);
    expect(new Set(open.match(/\d+/g)?.map(Number))).toEqual(new Set(expected));
  };
  return until(async () => void (await Promise.all(DIRECTIONS.map(dial))), 60_000);
}

/** Expects no refused call to get in, and no other to fail unannounced. Gives the failures that came after the change. */
async function duringCalls(title: string, change: () => Promise<unknown>): Promise<string[]> {
  const start = async (flow: Flow, index: number) => {
    // The release's guard drops packets. A short wait leaves no gap in which it could be lifted unnoticed.
    const options = { file: `/tmp/tally-${index}`, timeoutMs: flow.isRefused ? 1_000 : 30_000 };
    const pauseMs = flow.isRefused ? 100 : 50;
    return { flow, finish: await startCalls(east, flow.from, flow.url, pauseMs, options) };
  };
  const flows = DIRECTIONS.flatMap(([here, there]) => flowsBetween(here, there));
  const running = await Promise.all(flows.map(start));
  await change();
  const changedAt = new Date().toISOString();
  const late = running.map(async ({ flow: { name, isRefused, announced }, finish }) => {
    const { calls, failures, slowestMs } = await finish(0);
    process.stdout.write(
      `${title}, ${name}: ${failures.length} of ${calls} calls failed; the slowest took ${slowestMs} ms\n`,
    );
    if (isRefused) {
      expect.soft(calls - failures.length, `calls of ${name} that got in`).toBe(0);
      return [];
    }
    expect.soft(failures.filter((each) => !announced?.test(each)).slice(0, 10), name).toEqual([]);
    return failures.filter((each) => each > changedAt);
  });
  return (await Promise.all(late)).flat();
}

async function expectSound(tag: string): Promise<void> {
  const ofPods = (path: string) =>
    east.kubectl("-n", SYSTEM, "get", "pods", `-o=jsonpath={${path}}`);
  expect(await ofPods("..spec.containers[0].image")).toMatch(new RegExp(`^(\\S+:${tag} ?){4}$`));
  expect(await ofPods("..restartCount")).toBe("0 0 0 0");
  await until(async () => {
    const conditions = "-o=jsonpath={.status.conditions[*].reason}";
    expect(await east.kubectl("-n", "shop", "get", "accesspolicy/all", conditions)).toBe(
      "Accepted",
    );
    expect(await grapevine(east, "n1", "members")).not.toMatch(/dead|suspect/);
    expect((await findings(east)).filter(({ level }) => level === "critical")).toEqual([]);
  });
}

/** Runs the line of the guide that has these words. */
function follow(words: string): Promise<string> {
  const lines = readFileSync("docs/guides/upgrading.md", "utf8").match(/(?<=^\$ ).*/gm);
  const line = lines?.find((each) => each.includes(words));
  if (line === undefined)
    throw new Error(`docs/guides/upgrading.md has no command with "${words}"`);
  return runAsReader(lab, "lab", `grapevine() { ${GRAPEVINE.join(" ")} "$@"; }; ${line}`);
}

function exempt(...ports: readonly number[]): Promise<string> {
  const annotation = `grapevine.dev/plaintext-ports=${ports.join()}`;
  return east.kubectl("annotate", "--overwrite", "namespace/shop", annotation);
}

describe.skipIf(HAS_NO_LAB || !IS_LONG)("the last release's chart", { timeout: 900_000 }, () => {
  const { metrics, unused, admin } = PORTS;

  beforeAll(async () => {
    await loadRelease();
    await removeMesh();
    const flags = ["-n", SYSTEM, "--create-namespace", `--set-string=image.tag=${RELEASE.name}`];
    await east.helm("install", "grapevine", join(RELEASE.folder, CHART), ...flags);
    await rolledOut(east);
    await startShop();
  }, 900_000);
  afterAll(removeMesh);

  it("leaves ports open, which this version lists before the upgrade", async () => {
    await expectOpen(metrics, unused, admin, UNDECLARED);
    const listed = async () =>
      (await follow("kubernetes ports")).match(/(?<=^shop\/reviews-n1 +)\S+/gm)?.join(" ");
    expect(await listed()).toBe(`${metrics} ${unused} ${admin} others`);
    await follow(`plaintext-ports=${metrics},${admin}`);
    expect(await listed()).toBe(`${unused} others`);
  });

  it("is upgraded under load", async () => {
    const [, tag = ""] = AGENT_IMAGE.split(":");
    const upgrade = async () => {
      await east.kubectl("apply", "-f", `${CHART}/crds`);
      const flags = ["-n", SYSTEM, "--reuse-values", `--set=image.tag=${tag}`, "--wait"];
      await east.helm("upgrade", "grapevine", CHART, ...flags);
      await rolledOut(east);
    };
    expect(await duringCalls("upgrade", upgrade)).toEqual([]);
    await expectSound(tag);
    await expectOpen(metrics, admin);
  });

  it("then needs no exemption for callers in the mesh", async () => {
    await exempt(metrics);
    await expectOpen(metrics);
    for (const [here, there] of DIRECTIONS) {
      const url = `${addresses.get(there)}:${admin}`;
      await answers(east, `shop/web-${here}`, `-i ${url}`, /^HTTP\/1.1 200/);
      expect(await curl(east, `shop/stranger-${here}`, `-i ${url}`)).not.toContain("200 OK");
    }
  });

  it("returns with `helm rollback`", async () => {
    const rollBack = async () => {
      await exempt(metrics, admin);
      await expectOpen(metrics, admin);
      await east.helm("rollback", "grapevine", "-n", SYSTEM, "--wait");
      await rolledOut(east);
    };
    const late = await duringCalls("rollback", rollBack);
    expect(late.filter((each) => !STALE.test(each))).toEqual([]);
    await expectSound(RELEASE.name);
    await expectOpen(metrics, unused, admin, UNDECLARED);
  });
});
