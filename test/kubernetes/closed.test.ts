/** Closed means closed: what is open to callers outside the mesh is what the policies say. The tests build on each other. */
import { execFileSync } from "node:child_process";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Pod } from "../../agent/kubernetes/objects.ts";
import type { PortRow } from "../../agent/kubernetes/port-survey.ts";
import { ADDRESSES, until } from "./lab.ts";
import { ensureMesh, grapevine, rolledOut, SYSTEM } from "./mesh.ts";
import { east, HAS_NO_LAB, IS_LONG, lab } from "./shared-lab.ts";
import { allReady, answers, curl, object, pod } from "./workloads.ts";

const PROMETHEUS = "closed/prometheus";
const BATCH = "closed/batch";
const OUTSIDERS = ["beyond/near", "beyond/far"];
const SERVERS = ["web", "loner"];
const PORTS = [8080, 8081, 9090, 9100, 40_000];
const ALL_PORTS = SERVERS.flatMap((name) => PORTS.map((port) => `${name}:${port}`));

/** Each port answers with its number and the caller that the mesh reports. */
const serverOn = (ports: readonly number[]) => `for (const port of [${ports}])
  require("node:http").createServer(({ headers }, response) =>
    response.end(port + " " + (headers["grapevine-caller"] ?? "plaintext"))).listen(port);
process.on("SIGTERM", () => {});
setInterval(() => require("node:fs").existsSync("/tmp/exit") && process.exit(), 500);`;

/** Prints those of the ADDRESS=PORT that do not refuse a connection at once. */
const SCAN = `Promise.all(process.argv.slice(1).map((end) => new Promise((done) => {
  const [host, port] = end.split("="), socket = require("node:net").connect({ host, port, timeout: 2000 });
  socket.on("connect", () => done([end])).on("error", () => done([])).on("timeout", () => done([end + ":hangs"]));
}))).then((open) => process.stdout.write(open.flat().join(" "), () => process.exit()))`;

const inClosed = (...args: string[]) => east.kubectl("-n", "closed", ...args);
const addressesOf = async (name: string) =>
  (await east.get<Pod>("-n", "closed", "pod", name)).status?.podIPs?.map(({ ip }) => ip) ?? [];
const urlOf = async (name: string, port: number) => `${(await addressesOf(name))[0]}:${port}`;
const policy = (name: string, spec: object) =>
  east.apply([object("grapevine.dev/v1", "AccessPolicy", `closed/${name}`, { spec })]);

/** What the status of a policy claims. */
async function expectAccepted(name: string, status: "True" | "False"): Promise<void> {
  await inClosed(
    "wait",
    `--for=condition=Accepted=${status}`,
    `accesspolicy/${name}`,
    "--timeout=90s",
  );
}

/** From the kernel, so that no port is forgotten. */
async function listeningPorts(name: string): Promise<number[]> {
  const table = await east.exec(`closed/${name}`, "cat /proc/net/tcp /proc/net/tcp6");
  const sockets = [...table.matchAll(/:([0-9A-F]{4}) 0+:0000 0A/g)];
  return [...new Set(sockets.map(([, port]) => Number.parseInt(`${port}`, 16)))];
}

/** "POD:PORT" for all that any outsider reaches in any address family. */
async function scan(pods: readonly string[] = SERVERS): Promise<string[]> {
  const ends = new Map<string, string>();
  for (const name of pods) {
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
        ?.map((end) => ends.get(end) ?? end),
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
    const open = PORTS.filter((port) => rowOf(port)?.plaintext === "open");
    return open.map((port) => `${name}:${port}`);
  });
  expect(claimed.sort()).toEqual(expected.toSorted());
}

describe.skipIf(HAS_NO_LAB)("a closed namespace", () => {
  beforeAll(async () => {
    const container = {
      command: ["node", "-e", serverOn(PORTS)],
      ports: [
        { name: "web", containerPort: 8080 },
        { name: "http-metrics", containerPort: 9090 },
      ],
      readinessProbe: { httpGet: { port: 40_000 }, periodSeconds: 1, timeoutSeconds: 10 },
    };
    const [account, web] = pod("closed/web", "n2", { container }) as [object, Pod];
    const idle = ["sh", "-c", "until [ -e /tmp/exit ]; do sleep 1; done"];
    const second = { ...web.spec.containers?.[0], name: "second", command: idle };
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
    await inClosed("delete", "pod", "web", "--wait=false", "--ignore-not-found");
    for (const name of ["main", "second"]) {
      await inClosed("exec", "web", "-c", name, "--", "touch", "/tmp/exit").catch(() => {});
    }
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
    await expectAccepted("web", "True");
    await expectOpen("loner:8080", ...others);
  });

  it.runIf(IS_LONG)(
    "is not closed by a dry run, nor by a policy that is not accepted",
    async () => {
      await policy("trial", { dryRun: true });
      await policy("mistaken", { allow: [{ from: ["not a workload"] }] });
      await expectAccepted("trial", "True");
      await expectAccepted("mistaken", "False");
      await expectOpen(...ALL_PORTS.filter((port) => port !== "web:8080"));
      await inClosed("delete", "accesspolicy", "trial", "mistaken");
    },
  );

  it("closes every port of every pod, but not to the kubelet or to the pod itself", async () => {
    await policy("default-deny", {});
    await expectAccepted("default-deny", "True");
    await expectOpen();
    expect((await claims("--unlisted")).map(({ pod, port }) => `${pod} ${port}`)).toEqual(
      expect.arrayContaining(["closed/web 9090", "closed/loner 8080", "closed/loner null"]),
    );
    expect(await curl(east, "closed/loner", await urlOf("loner", 8080))).toBe("8080 plaintext");
    await inClosed("wait", "--for=condition=Ready", "pod", "--all", "--timeout=0");
  });

  it.runIf(IS_LONG)(
    "stays closed while agents are replaced, and while there are none",
    async () => {
      const restart = async () => {
        await east.kubectl("-n", SYSTEM, "rollout", "restart", "daemonset/grapevine-agent");
        await rolledOut(east);
      };
      const remove = async () => {
        const selector = ["-l", "app.kubernetes.io/component=agent"];
        await east.kubectl("-n", SYSTEM, "delete", "pods", ...selector, "--grace-period=1");
        await rolledOut(east);
      };
      for (const event of [restart, remove]) {
        let isOver = false;
        const happening = event().finally(() => (isOver = true));
        const open: string[] = [];
        while (!isOver) open.push(...(await scan()));
        await happening;
        expect(open).toEqual([]);
      }
      await answers(east, BATCH, "web", /^8080 .*sa\/batch$/);
    },
  );

  it.runIf(IS_LONG)(
    "closes the ways through Services, also to hosts outside the cluster",
    async () => {
      const ports = PORTS.map((port, at) => ({ name: `tcp-${port}`, port, nodePort: 30_100 + at }));
      const spec = { type: "NodePort", selector: { app: "loner" }, ports };
      await east.apply([object("v1", "Service", "closed/door", { spec })]);
      const endsAt = (host: string, key: "port" | "nodePort") =>
        ports.map((each) => `${host}=${each[key]}`);
      const nodePorts = [ADDRESSES.n1, ADDRESSES.n2].flatMap((host) => endsAt(host, "nodePort"));
      const reached = async () => {
        const ends = [...nodePorts, ...endsAt("door.closed", "port")].join(" ");
        const open = await Promise.all([
          lab.run("h1", ["node", "-e", SCAN, ...nodePorts]),
          ...OUTSIDERS.map((from) => east.exec(from, `node -e '${SCAN}' ${ends}`)),
        ]);
        return open.map((each) => each.match(/\d+(?= |$)/g) ?? []);
      };
      // The one open port shows that kube-proxy has the Service.
      await policy("door", { targetRefs: [{ name: "door" }], plaintextPorts: [8080] });
      const inside = ["30100", "30100", "8080"];
      await until(async () =>
        expect(await reached()).toEqual([["30100", "30100"], inside, inside]),
      );
      await inClosed("delete", "accesspolicy", "door");
      await until(async () => expect(await reached()).toEqual([[], [], []]));
      await inClosed("delete", "service", "door");
    },
  );

  it.runIf(IS_LONG)("closes a new pod, and lets the mesh reach all ports that it may", async () => {
    const many = Array.from({ length: 20 }, (_, at) => 8000 + at);
    const container = {
      command: ["node", "-e", serverOn([...many, 9100, 40_000])],
      ports: many.map((containerPort) => ({ name: `http-${containerPort}`, containerPort })),
    };
    const spec = { terminationGracePeriodSeconds: 1 };
    await east.apply(pod("closed/wide", "n2", { container, spec }));
    await inClosed("annotate", "pod", "wide", "prometheus.io/port=9100");
    await policy("wide", { allow: [{ from: [PROMETHEUS], ports: [...many, 40_000] }] });
    await policy("all-ports", { allow: [{ from: [BATCH] }] });
    await allReady(east, "closed");
    await until(async () => (await listeningPorts("wide")).includes(40_000));
    expect(await scan(["wide"])).toEqual([]);
    const address = (await addressesOf("wide"))[0];
    for (const port of [...many, 40_000]) {
      await answers(east, PROMETHEUS, `${address}:${port}`, new RegExp(`^${port} `));
    }
    await answers(east, BATCH, `${address}:9100`, /^9100 /);
    expect(await curl(east, PROMETHEUS, `${address}:9100`, 5)).toMatch(/^curl: /);
    await inClosed("delete", "accesspolicy", "wide", "all-ports");
    await inClosed("delete", "pod", "wide");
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
