/**
 * The CPU time that routes add to a request: the data path of two nodes in this process, with memory in
 * place of sockets. Services with and without routes take turns in short rounds. Then the time to find
 * the rule for a request among 10,000 matches.
 */
import type { PolicyDocument } from "../../core/policy.ts";
import { SeededRandom } from "../../core/random.ts";
import type { RouteTable, Routing } from "../../core/router/routing.ts";
import type { ServiceKey, WallMillis } from "../../core/types.ts";
import { CompiledRouting } from "../../policies/compiled-routing.ts";
import type { SimSocket } from "../../sim/wire/socket.ts";
import { Mesh } from "../../test/core/proxy-mesh.ts";
import type { BenchOptions, Outcome } from "../harness/bench.ts";
import { Measurements } from "../harness/report.ts";
import { inTurn } from "../harness/rounds.ts";

const DEFAULT_ROUNDS = 100;
/** The first rounds warm up the JIT compiler. */
const UNCOUNTED_ROUNDS = 30;
const CLIENTS = 32;
const REQUESTS = 8;
const LARGE_ROUTES = 1_000;
const MATCHES_PER_ROUTE = 10;
/** Per round. */
const DECISIONS = 1_000;
const DIALLED = { method: "GET", authority: "large.mesh", port: 80, scheme: "http" } as const;
const ANSWER = Buffer.from(
  "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: 2\r\n\r\nok",
);

const split = (name: string) => [
  { name, port: 80, weight: 95 },
  { name: `${name}-v2`, port: 80, weight: 5 },
];

/** By service. Each also has a second version that receives some of the requests. */
const RULES: Readonly<Record<string, readonly object[]>> = {
  "no-route": [],
  split: [{ backendRefs: split("split") }],
  matches: [
    {
      matches: [{ headers: [{ name: "x-preview", value: "green" }] }],
      backendRefs: [{ name: "matches-v2", port: 80 }],
    },
    {
      matches: [{ path: { type: "PathPrefix", value: "/orders" } }],
      backendRefs: [{ name: "matches", port: 80 }],
    },
    { backendRefs: [{ name: "matches-v2", port: 80 }] },
  ],
  filters: [
    {
      filters: [
        {
          type: "RequestHeaderModifier",
          requestHeaderModifier: { set: [{ name: "x-tenant", value: "one" }], remove: ["x-debug"] },
        },
        {
          type: "ResponseHeaderModifier",
          responseHeaderModifier: { add: [{ name: "x-served-by", value: "mesh" }] },
        },
      ],
      backendRefs: split("filters"),
    },
  ],
};

export function run(options: BenchOptions): Promise<Outcome> {
  const names = Object.keys(RULES);
  const protocols = names.flatMap((name) => [
    [`default/${name}`, "http"],
    [`default/${name}-v2`, "http"],
  ]);
  const answer = (socket: SimSocket) => {
    socket.onData = () => socket.write(ANSWER);
  };
  const mesh = new Mesh(1, Object.fromEntries(protocols), answer, [], undefined, routing());
  const sockets = Array.from({ length: CLIENTS }, () => mesh.http());
  let answered = 0;
  for (const socket of sockets) {
    socket.onData = (piece) => {
      if (piece.includes("ok")) answered += 1;
    };
  }
  const measurements = new Measurements();
  const rounds = options.rounds ?? DEFAULT_ROUNDS;
  for (const [name, round] of inTurn(names, UNCOUNTED_ROUNDS + rounds)) {
    const request = `GET /orders/7 HTTP/1.1\r\nHost: ${name}.mesh\r\nAccept: */*\r\n\r\n`;
    const before = answered;
    const startedAt = process.cpuUsage();
    for (let left = REQUESTS; left > 0; left -= 1) {
      for (const socket of sockets) socket.write(Buffer.from(request));
      mesh.world.run(20);
    }
    const { user, system } = process.cpuUsage(startedAt);
    mesh.records.length = 0;
    if (round < UNCOUNTED_ROUNDS) continue;
    const what = { case: "CPU time per request", unit: "µs", better: "lower" } as const;
    measurements.add(name, what, (user + system) / (answered - before));
  }
  measureLargeTables(measurements, rounds);
  const notes = [
    "both nodes, without encryption and system calls: compare differences, not ratios",
    `large tables: ${LARGE_ROUTES} routes with ${LARGE_ROUTES * MATCHES_PER_ROUTE} matches`,
  ];
  return Promise.resolve({ rows: measurements.rows(), skipped: [], versions: {}, notes });
}

function routing(): Routing {
  const routes = Object.entries(RULES).filter(([, rules]) => rules.length > 0);
  const documents = routes.map(([name, rules]) => routeOf(name, name, rules));
  return new CompiledRouting(documents, new SeededRandom(1));
}

function routeOf(name: string, service: string, rules: readonly object[]): PolicyDocument {
  const group = "gateway.networking.k8s.io";
  const key = { group, kind: "HTTPRoute", namespace: "default", name };
  const metadata = { name, namespace: "default" };
  const spec = { parentRefs: [{ group: "", kind: "Service", name: service }], rules };
  const object = { apiVersion: `${group}/v1`, kind: "HTTPRoute", metadata, spec };
  const time = 1 as WallMillis;
  return { ...key, object, generation: 1, createdAt: time, acceptedAt: time };
}

/** What tells the matches of a large table apart, and a request for the match with that number. */
const LARGE_TABLES = {
  "path prefixes": {
    match: (id: number) => ({ path: { type: "PathPrefix", value: `/tenants/${id}` } }),
    request: (id: number) => ({ target: `/tenants/${id}/orders`, fields: [] }),
  },
  "exact paths": {
    match: (id: number) => ({ path: { type: "Exact", value: `/tenants/${id}` } }),
    request: (id: number) => ({ target: `/tenants/${id}`, fields: [] }),
  },
  "header values": {
    match: (id: number) => ({ headers: [{ name: "x-tenant", value: `t${id}` }] }),
    request: (id: number) => ({ target: "/orders", fields: ["X-Tenant", `t${id}`] }),
  },
} as const;

function measureLargeTables(measurements: Measurements, rounds: number): void {
  const tables = Object.entries(LARGE_TABLES).map(([name, { match, request }]) => {
    const documents = Array.from({ length: LARGE_ROUTES }, (_, at) => {
      const matches = Array.from({ length: MATCHES_PER_ROUTE }, (_, next) =>
        match(at * MATCHES_PER_ROUTE + next),
      );
      return routeOf(`r${at}`, "large", [{ matches, backendRefs: [{ name: `b${at}`, port: 80 }] }]);
    });
    const compiled = new CompiledRouting(documents, new SeededRandom(1));
    const table = compiled.find("default/large" as ServiceKey, 80, "default") as RouteTable;
    return { name, table, request };
  });
  const random = new SeededRandom(1);
  for (const [{ name, table, request }, round] of inTurn(tables, UNCOUNTED_ROUNDS + rounds)) {
    const ids = Array.from({ length: DECISIONS }, () =>
      random.below(LARGE_ROUTES * MATCHES_PER_ROUTE),
    );
    const requests = ids.map((id) => ({ ...DIALLED, ...request(id) }));
    const startedAt = performance.now();
    const decisions = requests.map((each) => table.decide(each));
    const tookMs = performance.now() - startedAt;
    for (const [at, decision] of decisions.entries()) {
      const expected = `default/b${Math.floor((ids[at] as number) / MATCHES_PER_ROUTE)}`;
      if (decision.kind !== "forward" || decision.backend.service !== expected) {
        throw new Error(`${name}: request ${ids[at]} did not reach ${expected}`);
      }
    }
    if (round < UNCOUNTED_ROUNDS) continue;
    const what = { case: "rule found in a large table", unit: "µs", better: "lower" } as const;
    measurements.add(name, what, (tookMs * 1_000) / DECISIONS);
  }
}
