/**
 * Crosses protocols with kinds of failure, on two real agents. In each cell, the verdict must agree
 * with what a real client counted, and its remedy must not make things worse.
 */
import type { ChildProcess } from "node:child_process";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type ActorConnection, connect, defineActor, withOptions } from "../../../index.ts";
import type { Finding, Overview } from "../../../observe/contract.ts";
import { spawnDyingHost } from "../../integration/dying-host.ts";
import {
  type Call,
  closeAll,
  grpcBehindProxy,
  PROTOCOLS,
  type Protocol,
} from "../../integration/failing-protocols.ts";
import { type AgentProcess, Fleet } from "../../support/fleet.ts";
import { eventually } from "../../support/polling.ts";

const CALLS = 50;
/** Two in five, see below. */
const FAILING_CALLS = 20;
const TOLERANCE = 0.02;
/** How long a client waits for a call that is meant to time out. */
const PATIENCE_MS = 4_000;
/** Chance picks the TCP connections that hang, so the others must have opened by then. */
const TCP_PATIENCE_MS = 12_000;
/** No other call may time out: an agent cannot know that a client did not read a response in time. */
const UNLIMITED_MS = 100_000;
/** How two in five requests ask to be treated; the other kinds of failure come from policies. */
const TREATMENTS = {
  error: "error",
  status: "status",
  reset: "reset",
  timeout: "hang",
  refusal: "forbidden",
  limit: "ok",
  canary: "ok",
} as const;
type Failure = keyof typeof TREATMENTS;

const OF_HTTP = ["error", "reset", "timeout", "refusal", "limit", "canary"] as const;
const CELLS = Object.entries({
  http1: OF_HTTP,
  h2c: OF_HTTP,
  grpc: [...OF_HTTP, "status"],
  tcp: ["reset", "timeout", "refusal", "limit", "canary"],
  actor: ["error", "reset", "timeout", "refusal", "limit"],
} satisfies Record<string, readonly Failure[]>).flatMap(([protocol, failures]) =>
  failures.map((failure: Failure) => {
    const name = `${protocol}-${failure}`;
    return { protocol, failure, name, service: protocol === "actor" ? `actor--${name}` : name };
  }),
);
type Cell = (typeof CELLS)[number];

const fleet = new Fleet();
const connections: ActorConnection[] = [];
const clients = new Map<Cell, Call>();
const counted = new Map<Cell, number>();
let dyingHost: ChildProcess | undefined;
let front: AgentProcess;
let back: AgentProcess;
let overview: Overview;

afterAll(async () => {
  closeAll();
  dyingHost?.kill("SIGKILL");
  for (const connection of connections) await connection.close();
  await fleet[Symbol.asyncDispose]();
});

function policiesOf({ protocol, failure, name }: Cell, canaryWeight = 2): object[] {
  const metadata = { name };
  const targetRefs = [{ kind: protocol === "actor" ? "Actor" : "Service", name }];
  const own = (kind: string, spec: object) => [
    { apiVersion: "grapevine.dev/v1", kind, metadata, spec: { targetRefs, ...spec } },
  ];
  if (failure === "limit") return own("RateLimit", { limit: { requests: 30, interval: "1h" } });
  if (failure === "refusal") {
    const rule =
      protocol === "actor" ? { methods: ["forbidden"] } : { paths: ["/test.Service/forbidden"] };
    return own("AccessPolicy", { deny: [rule], allow: [{ from: ["*"] }] });
  }
  // Nobody can tell a silent TCP server from a content one, so here the connection never opens.
  if (failure === "timeout" && protocol === "tcp")
    return own("Fault", { blackhole: true, percent: 40, expires: "5m" });
  if (failure !== "canary") return [];
  const backendRefs = [
    { name, port: 80, weight: 3 },
    { name: `${name}-v2`, port: 80, weight: canaryWeight },
  ];
  const spec = { parentRefs: [{ group: "", kind: "Service", name }], rules: [{ backendRefs }] };
  const { routeKind: kind } = PROTOCOLS[protocol as "tcp"];
  return [{ apiVersion: "gateway.networking.k8s.io/v1", kind, metadata, spec }];
}

async function apply(objects: readonly object[]): Promise<void> {
  expect(await fleet.api(front, "PUT", "/v1/policies", { objects })).toMatchObject({
    unconfirmed: [],
  });
}

async function startService(cell: Cell): Promise<void> {
  const isProxied = cell.protocol === "grpc" && ["error", "reset"].includes(cell.failure);
  const protocol: Protocol = isProxied ? grpcBehindProxy : PROTOCOLS[cell.protocol as "tcp"];
  for (const name of cell.failure === "canary" ? [cell.name, `${cell.name}-v2`] : [cell.name]) {
    const ports = [{ port: await protocol.serve(name !== cell.name), servicePort: 80 }];
    await fleet.api(back, "PUT", `/v1/services/default/${name}/only`, {
      ports,
      protocol: protocol.registeredAs,
    });
  }
  clients.set(cell, protocol.client(front, `${cell.name}.mesh`));
}

/** Starts the host that dies when the last call of a measurement has reached it. */
async function startDyingHost({ name }: Cell): Promise<void> {
  dyingHost = spawnDyingHost(back.socket, name, FAILING_CALLS);
  const types = () =>
    fleet.api(front, "GET", "/v1/actors") as Promise<{ type: string; hosts: unknown[] }[]>;
  await eventually("the host", 20_000, types, (seen) =>
    seen.some(({ type, hosts }) => type === name && hosts.length > 0),
  );
}

async function startActors(cells: readonly Cell[]): Promise<void> {
  const types = cells.map(({ name }) =>
    defineActor(name, () => ({
      ok: async () => {},
      forbidden: async () => {},
      reset: async () => {},
      error: () => Promise.reject(new Error("broken")),
      hang: () => new Promise((resolve) => setTimeout(resolve, PATIENCE_MS + 500)),
    })),
  );
  const caller = await connect({ socket: front.socket });
  const actors = types.filter((_, at) => cells[at]?.failure !== "reset");
  connections.push(caller, await connect({ socket: back.socket, actors }));
  let keys = 0;
  for (const [at, type] of types.entries()) {
    const cell = cells[at] as Cell;
    if (cell.failure === "reset") await startDyingHost(cell);
    clients.set(cell, (treatment, timeoutMs) => {
      keys += 1;
      const actor = caller.actor(type, `key-${keys}`)[withOptions]({ timeoutMs });
      return actor[treatment as "ok"]().then(
        () => true,
        () => false,
      );
    });
  }
}

/** The share of calls that fail, as the client counts it. */
async function measure(cell: Cell): Promise<number> {
  const calls: Promise<boolean>[] = [];
  for (let sent = 0; sent < CALLS; sent += 1) {
    const treatment = sent % 5 < 3 ? "ok" : TREATMENTS[cell.failure];
    const patienceMs = treatment === "hang" ? PATIENCE_MS : UNLIMITED_MS;
    const timeoutMs = cell.name === "tcp-timeout" ? TCP_PATIENCE_MS : patienceMs;
    calls.push((clients.get(cell) as Call)(treatment, timeoutMs));
    await new Promise((resolve) => setTimeout(resolve, 60));
  }
  return (await Promise.all(calls)).filter((isOk) => !isOk).length / CALLS;
}

const reported = ({ services }: Overview, { service }: Cell) =>
  services.find(({ key }) => key === `default/${service}`)?.signals.errors ?? Number.NaN;

async function findingsOf({ service, failure }: Cell): Promise<readonly Finding[]> {
  const name = failure === "canary" ? `${service}-v2` : service;
  const detail = await fleet.api(front, "GET", `/v1/mesh/services/default/${name}`);
  return (detail as Overview).findings;
}

/** Does what a remedy says, if that changes the mesh. */
async function follow(cell: Cell, remedy: string): Promise<void> {
  const [, agent, command] = /^(?:On (\w+)|To end it now): grapevine (.*)$/.exec(remedy) ?? [];
  if (command !== undefined)
    await fleet.command(agent === "back" ? back : front, command.split(" "));
  else if (remedy.startsWith(`Set the weight of ${cell.name}-v2 to 0`))
    await apply(policiesOf(cell, 0));
  else if (/start a program that hosts it/i.test(remedy)) await startDyingHost(cell);
  else expect(remedy).toMatch(/^(?:Read the log|Allow it, or stop|Slow \S+ down|Fix the cause)/);
}

beforeAll(async () => {
  front = await fleet.agent("front");
  back = await fleet.agent("back", { join: front.bind });
  for (const cell of CELLS) if (cell.protocol !== "actor") await startService(cell);
  await startActors(CELLS.filter(({ protocol }) => protocol === "actor"));
  const ask = () => fleet.api(front, "GET", "/v1/mesh/overview") as Promise<Overview>;
  await eventually("all services", 20_000, ask, (seen) =>
    CELLS.every((cell) => cell.protocol === "actor" || reported(seen, cell) === 0),
  );
  const types = () => fleet.api(front, "GET", "/v1/actors") as Promise<unknown[]>;
  await eventually("all actor types", 20_000, types, ({ length }) => length === 5);
  await apply(CELLS.flatMap((cell) => policiesOf(cell)));
  await Promise.all(CELLS.map(async (cell) => counted.set(cell, await measure(cell))));
  const agrees = (seen: Overview) => {
    overview = seen;
    return CELLS.every((cell) => Math.abs(reported(seen, cell) - (counted.get(cell) ?? 0)) < 0.001);
  };
  // The last calls take a moment to be reported. If they never are, the cells say which.
  await eventually("the last calls", 8_000, ask, agrees).catch(() => {});
});

it("says how many of all calls failed", () => {
  const failed = [...counted.values()].reduce((sum, share) => sum + share, 0) / CELLS.length;
  const [, percent] = /^Clients see errors on ([\d.]+)%/.exec(overview.summary) ?? [];
  expect(overview.level).toBe("critical");
  expect(Math.abs(Number(percent) / 100 - failed)).toBeLessThanOrEqual(TOLERANCE);
});

it.each(CELLS)("agrees with the client of $protocol on $failure", (cell) => {
  const [verdict, client] = [reported(overview, cell), counted.get(cell) ?? 0];
  const both = `the verdict says ${verdict}, the client ${client}`;
  expect(client).toBeGreaterThan(0.1);
  expect(Math.abs(verdict - client), both).toBeLessThanOrEqual(TOLERANCE);
});

it("gives a remedy in every cell, and none that makes it worse", async () => {
  const findings = await Promise.all(CELLS.map(findingsOf));
  expect(CELLS.filter((_, at) => findings[at]?.length === 0).map(({ name }) => name)).toEqual([]);
  for (const [at, cell] of CELLS.entries()) {
    for (const remedy of new Set(findings[at]?.map((each) => each.remedy)))
      await follow(cell, remedy);
  }
  // The remedy for a limit is to raise it.
  const raised = JSON.stringify(
    CELLS.filter(({ failure }) => failure === "limit").flatMap((cell) => policiesOf(cell)),
  );
  await apply(JSON.parse(raised.replaceAll('"requests":30', '"requests":3000')));
  const after = await Promise.all(CELLS.map(measure));
  const worse = CELLS.filter((cell, at) => (after[at] ?? 1) > (counted.get(cell) ?? 0) + TOLERANCE);
  expect(worse.map(({ name }) => name)).toEqual([]);
  expect(CELLS.filter(({ failure }, at) => failure === "canary" && after[at] !== 0)).toEqual([]);
});
