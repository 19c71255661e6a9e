/** Closed means closed: what is open to callers outside the mesh is what the policies say. The tests build on each other. */
import { execFileSync } from "node:child_process";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Pod } from "../../agent/kubernetes/objects.ts";
import type { PortRow } from "../../agent/kubernetes/port-survey.ts";
import { until } from "./lab.ts";
import { ensureMesh, grapevine } from "./mesh.ts";
import { east, HAS_NO_LAB } from "./shared-lab.ts";
import { allReady, answers, curl, object, pod } from "./workloads.ts";

const PROMETHEUS = "closed/prometheus";
const BATCH = "closed/batch";
const OUTSIDERS = ["beyond/near", "beyond/far"];
const SERVERS = ["web", "loner"];

/** Each port answers with its number and the caller that the mesh reports. */
const SERVER = `for (const port of [8080, 8081, 9090, 9100, 40000])
  require("node:http").createServer(({ headers }, response) =>
    response.end(port + " " + (headers["grapevine-caller"] ?? "plaintext"))).listen(port);
process.once("SIGTERM", () => {});`;

/** Prints those of the ADDRESS=PORT that accept a connection. */
const SCAN = `Promise.all(process.argv.slice(1).map((end) => new Promise((done) => {
  const [host, port] = end.split("="), socket = require("node:net").connect({ host, port, timeout: 2000 });
  socket.on("connect", () => done([end])).on("error", () => done([])).on("timeout", () => done([]));
}))).then((open) => process.stdout.write(open.flat().join(" "), () => process.exit()))`;

const inClosed = (...args: string[]) => east.kubectl("-n", "closed", ...args);
const addressesOf = async (name: string) =>
  (await east.get<Pod>("-n", "closed", "pod", name)).status?.podIPs?.map(({ ip }) => ip) ?? [];
const urlOf = async (name: string, port: number) => `${(await addressesOf(name))[0]}:${port}`;
const policy = (name: string, spec: object) =>
  east.apply([object("grapevine.dev/v1", "AccessPolicy", `closed/${name}`, { spec })]);

/** From the kernel, so that no port is forgotten. */
async function listeningPorts(name: string): Promise<number[]> {
  const table = await east.exec(`closed/${name}`, "cat /proc/net/tcp /proc/net/tcp6");
  const sockets = [...table.matchAll(/:([0-9A-F]{4}) 0+:0000 0A/g)];
  return [...new Set(sockets.map(([, port]) => Number.parseInt(`${port}`, 16)))];
}

/** "POD:PORT" for all that any outsider reaches in any address family. */
async function scan(): Promise<string[]> {
  const ends = new Map<string, string>();
  for (const name of SERVERS) {
    const ports = await listeningPorts(name);
    for (const address of await addressesOf(name)) {
      for (const port of ports) ends.set(`${address}=${port}`, `${name}:${port}`);
    }
  }
  const command = `node -e '${SCAN}' ${[...ends.keys()].join(" ")}`;
  const open = await Promise.all(OUTSIDERS.map((from) => east.exec(from, command)));
  return [
    ...new Set(
      open
        .join(" ")
        .match(/\S+/g)
        ?.map((end) => `${ends.get(end)}`),
    ),
  ].sort();
}

async function claims(...flags: string[]): Promise<PortRow[]> {
  const kinds = "namespaces,pods,services,accesspolicies";
  const input = await east.kubectl("get", kinds, "-A", "-o", "json");
  const args = ["cli/grapevine.js", "kubernetes", "ports", "--json", ...flags];
  const rows: PortRow[] = JSON.parse(execFileSync(process.execPath, args, { input }).toString());
  return rows.filter((row) => SERVERS.some((name) => row.pod === `closed/${name}`));
}

async function expectOpen(...expected: string[]): Promise<void> {
  await until(async () => {
    expect(await scan()).toEqual(expected.toSorted());
    return true;
  }, 90_000);
  const rows = await claims();
  const claimed = SERVERS.flatMap((name) => {
    const own = rows.filter((row) => row.pod === `closed/${name}`);
    const rowOf = (port: number) => own.find((row) => row.port === port) ?? own.at(-1);
    const open = [8080, 8081, 9090, 9100, 40_000].filter(
      (port) => rowOf(port)?.plaintext === "open",
    );
    return open.map((port) => `${name}:${port}`);
  });
  expect(claimed.sort()).toEqual(expected.toSorted());
}

describe.skipIf(HAS_NO_LAB)("a closed namespace", () => {
  beforeAll(async () => {
    const container = {
      command: ["node", "-e", SERVER],
      ports: [
        { name: "web", containerPort: 8080 },
        { name: "http-metrics", containerPort: 9090 },
      ],
      readinessProbe: { httpGet: { port: 40_000 }, periodSeconds: 1, timeoutSeconds: 10 },
    };
    const [account, web] = pod("closed/web", "n2", { container }) as [object, Pod];
    const second = { ...web.spec.containers?.[0], name: "second", command: ["sleep", "1d"] };
    const ports = [{ name: "web", containerPort: 8081 }];
    const containers = [...(web.spec.containers ?? []), { ...second, ports }];
    await east.apply([
      object("v1", "Namespace", "closed"),
      object("v1", "Namespace", "beyond"),
      object("v1", "Service", "closed/web", {
        spec: { selector: { app: "web" }, ports: [{ name: "http", port: 80, targetPort: "web" }] },
      }),
      account,
      { ...web, spec: { ...web.spec, containers, terminationGracePeriodSeconds: 600 } },
      ...pod("closed/loner", "n2", { container, spec: { terminationGracePeriodSeconds: 1 } }),
      ...pod(PROMETHEUS, "n1"),
      ...pod(BATCH, "n1"),
      ...pod("beyond/near", "n2"),
      ...pod("beyond/far", "n1"),
    ]);
    await ensureMesh(east);
    await allReady(east, "closed");
    await allReady(east, "beyond");
  });
  afterAll(async () => {
    await inClosed(
      "delete",
      "pod",
      "web",
      "--grace-period=1",
      "--wait=false",
      "--ignore-not-found",
    );
    await east.kubectl("delete", "namespace", "closed", "beyond", "--wait=false");
  });

  it("takes the first container's port of a name, as without the label", async () => {
    await answers(east, BATCH, "web", /^8080 plaintext$/);
    await east.kubectl("label", "namespace", "closed", "grapevine.dev/mesh=enabled");
    await answers(east, BATCH, "web", /^8080 .*sa\/batch$/);
  });

  it("closes only the ports of a Service that a policy names", async () => {
    await policy("web", { targetRefs: [{ name: "web" }], allow: [{ from: ["closed/batch"] }] });
    const others = [8081, 9090, 9100, 40_000].flatMap((port) => [`web:${port}`, `loner:${port}`]);
    await expectOpen("loner:8080", ...others);
  });

  it("closes every port of every pod, but not to the kubelet or to the pod itself", async () => {
    await policy("default-deny", {});
    await expectOpen();
    expect((await claims("--unlisted")).map(({ pod, port }) => `${pod} ${port}`)).toEqual(
      expect.arrayContaining(["closed/web 9090", "closed/loner 8080", "closed/loner null"]),
    );
    expect(await curl(east, "closed/loner", await urlOf("loner", 8080))).toBe("8080 plaintext");
    await inClosed("wait", "--for=condition=Ready", "pod", "--all", "--timeout=0");
  });

  it("judges calls to a pod's address by the caller and the port", async () => {
    await policy("scrape", { allow: [{ from: [PROMETHEUS], ports: [9090] }] });
    for (const name of SERVERS) {
      await answers(east, PROMETHEUS, await urlOf(name, 9090), /^9090 .*sa\/prometheus$/);
      expect(await curl(east, BATCH, await urlOf(name, 9090))).toContain("does not admit");
    }
    expect(await curl(east, PROMETHEUS, await urlOf("web", 8080))).toContain("does not admit");
    await answers(east, BATCH, await urlOf("web", 8080), /^8080 .*sa\/batch$/);
  });

  it("opens the ports that a policy or the namespace exempts", async () => {
    await policy("legacy", { targetRefs: [{ name: "web" }], plaintextPorts: [9090] });
    await east.kubectl("annotate", "namespace", "closed", "grapevine.dev/plaintext-ports=9100");
    await expectOpen("web:9090", "web:9100", "loner:9100");
  });

  it("leaves the calls of a pod that opts out alone, and keeps it closed", async () => {
    await inClosed("label", "pod", "loner", "batch", "grapevine.dev/mesh=disabled");
    await answers(east, BATCH, "web", /^curl: \((?:7|28)\)/);
    await until(async () =>
      /closed\/loner .*excluded/.test(await grapevine(east, "n2", "capture list")),
    );
    await expectOpen("web:9090", "web:9100", "loner:9100");
    await inClosed("label", "pod", "batch", "grapevine.dev/mesh-");
    await answers(east, BATCH, "web", /sa\/batch$/);
  });

  it("calls a terminating pod while its Service has no other, as kube-proxy does", async () => {
    await inClosed("delete", "pod", "web", "--wait=false");
    await until(async () =>
      /last-resort/.test(await grapevine(east, "n1", "services closed/web --json")),
    );
    for (const _ of [1, 2, 3]) expect(await curl(east, BATCH, "web")).toMatch(/sa\/batch$/);
  });
});
