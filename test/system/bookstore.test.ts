/** The shop of examples/bookstore in Podman, with its catalog on the bare host. */
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { RequestDetail } from "../../observe/contract.ts";
import { ContainerHost, lacksContainers, ROOT } from "../containers/host.ts";
import { runContainer, startDns } from "../containers/servers.ts";
import { isMissing } from "../programs/programs.ts";

const SHOP = `${ROOT}/examples/bookstore`;

describe.skipIf(lacksContainers() || isMissing("go", "python3"))("the bookstore", () => {
  let host: ContainerHost;
  const apply = (file: string) => host.run(`grapevine policy apply -f ${SHOP}/${file}`);
  const visit = (user: string, rest = "storefront:9080/books/1") =>
    `podman exec shopper curl -sS -m 30 -H 'x-user: ${user}' ${rest}`;
  const versions = async (count: number) => {
    const pages = await host.run(visit("anyone", `'storefront:9080/books/1#[1-${count}]'`));
    return pages.split("\n").map((page) => JSON.parse(page).reviews.version as string);
  };

  beforeAll(async () => {
    host = await ContainerHost.start();
    const reviews = `${host.folder}/files/reviews`;
    const env = {
      ...process.env,
      CGO_ENABLED: "0",
      GOTOOLCHAIN: "local",
      GOFLAGS: "-buildvcs=false",
    };
    const building = promisify(execFile)("go", ["build", "-o", reviews], {
      cwd: `${SHOP}/reviews`,
      env,
    });
    await Promise.all([host.startEngine(), startDns(host), building]);
    await host.startAgent(
      "--dev --capture podman --kubernetes-names cluster.local --data-threads 0",
    );
    // Its DNS server knows the containers by the same names as the mesh, and must not be asked for them.
    await host.run("podman network create shop");
    const run = (name: string, service: string, command: string, version = "v1") => {
      const labels = { service: `bookstore/${service}`, ports: "9080", check: "/healthz", version };
      return runContainer(host, name, labels, `--network shop --env VERSION=${version}`, command);
    };
    await run("storefront", "storefront", `python3 ${SHOP}/storefront/main.py`);
    await run("ratings", "ratings", `node ${SHOP}/ratings/main.mjs`);
    await run("reviews-1", "reviews", reviews);
    await run("reviews-2", "reviews", reviews, "v2");
    await runContainer(host, "shopper", { workload: "bookstore/shopper" }, "--network shop");
    await host.start(
      `grapevine run bookstore/catalog --port 9080:9080 -- node ${SHOP}/catalog/main.mjs`,
      /^\d+\n/,
    );
    await apply("services.yaml");
    for (const name of ["storefront", "reviews-2", "shopper"]) await host.whenCaptured(name);
    await host.until(visit("anyone"), /Middlemarch.*"v1"/);
    await host.until(visit("anyone"), /Middlemarch.*"stars": 5.*"v2"/);
  }, 400_000);
  afterAll(() => host?.[Symbol.asyncDispose]());

  it("routes by version", async () => {
    await apply("policies/by-version.yaml");
    expect(new Set(await versions(8))).toEqual(new Set(["v1"]));
    expect(await host.run(visit("tester"))).toMatch(/"stars": 5.*"v2"/);
  });

  it("connects the calls of a page to one trace", async () => {
    const trace = randomBytes(16).toString("hex");
    await host.run(
      visit("tester", `-H 'traceparent: 00-${trace}-0123456789abcdef-01' storefront:9080/books/1`),
    );
    const ask = `curl -s --unix-socket /run/grapevine/agent.sock http://agent/v1/mesh/requests/${trace}`;
    const { hops } = JSON.parse(await host.until(ask, /"depth":0.*"depth":2/)) as RequestDetail;
    const calls = hops.map(({ depth, record }) => [
      depth,
      record.caller?.split("/").at(-1),
      record.path,
    ]);
    expect(calls).toEqual([
      [0, "shopper", "/books/1"],
      [1, "storefront", "/books/1"],
      [1, "storefront", "/reviews/1"],
      [2, "reviews", "/ratings/1"],
    ]);
  });

  it("shifts a quarter of the requests", async () => {
    await apply("policies/shift.yaml");
    expect((await versions(20)).filter((version) => version === "v2")).toHaveLength(5);
  });

  it("mirrors requests", async () => {
    await apply("policies/mirror.yaml");
    expect(await host.run(visit("anyone", "storefront:9080/books/777"))).toContain('"v1"');
    await host.until("podman logs reviews-2", /GET \/reviews\/777/);
  });

  it("injects a fault for one user, and ends a slow call", async () => {
    for (const file of ["fault", "timeout"]) await apply(`policies/${file}.yaml`);
    await host.run(`grapevine policy delete -f ${SHOP}/policies/mirror.yaml`);
    const second = "reviews-v2:9080/reviews/1";
    expect(JSON.parse(await host.run(visit("unlucky", second))).rating).toEqual({ error: 503 });
    expect(JSON.parse(await host.run(visit("patient", second))).rating).toEqual({ error: 504 });
    await host.until(visit("anyone", second), /"stars":5/);
  });

  it("admits only reviews to ratings", async () => {
    await apply("policies/access.yaml");
    expect(await host.run(visit("anyone", "ratings:9080/ratings/1"))).toContain("does not admit");
    await host.until(visit("anyone", "reviews-v2:9080/reviews/1"), /"stars":5/);
  });
});
