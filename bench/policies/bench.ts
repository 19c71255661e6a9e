/**
 * What default policies add to a request: ejection, backoff, latency-aware balancing, slow start,
 * retry budget, hedging and admission, compared with policies that decide nothing. Also what a DataPolicy
 * and the access log add, and the time for a verdict of access policies.
 */
import { AccessFile, type Output } from "../../agent/telemetry/access-file.ts";
import type { DecisionRecord } from "../../core/record.ts";
import type { Breaker, LatencyEstimate, RoutingPolicies } from "../../core/router/policy.ts";
import { SERVICE_DEFAULTS } from "../../core/router/service-settings.ts";
import type { ServiceKey } from "../../core/types.ts";
import { AccessTable } from "../../policies/access/access-table.ts";
import { Admission } from "../../policies/admission.ts";
import { Mesh } from "../../test/core/proxy-mesh.ts";
import { accessPolicy } from "../../test/policies/access/fixture.ts";
import { dataPolicies, dataPolicy } from "../../test/policies/privacy/fixture.ts";
import type { BenchOptions, Outcome } from "../harness/bench.ts";
import { answerAll, DataPath, SERVICES } from "../harness/data-path.ts";
import { Measurements } from "../harness/report.ts";
import { inTurn } from "../harness/rounds.ts";

/** Short turns, because the speed of a shared machine changes by more than what is measured. */
const DEFAULT_ROUNDS = 300;
const DEFAULT_SECONDS = 0.03;
const TEMPLATES = 100;
const RULES = 1_000;
const RULES_PER_POLICY = 20;

const BREAKER: Breaker = {
  returnedAt: Number.NEGATIVE_INFINITY,
  state: () => "closed",
  admits: () => true,
  probingSince: Number.NEGATIVE_INFINITY,
  isLastResort: () => true,
  isWorth: () => true,
  isResting: () => false,
  start: () => 0,
  hear() {},
  succeed() {},
  fail() {},
  abandon() {},
  dispose() {},
};
const LATENCY: LatencyEstimate = {
  idle: 0,
  inFlight: 0,
  start() {},
  heard() {},
  answered() {},
  failed() {},
  end() {},
  costMs: () => 0,
  latencyMs: () => 0,
  meanMs: () => 0,
};
const NO_POLICIES: RoutingPolicies = {
  createService: () => ({
    retries: {
      deposit() {},
      obstacle: () => "there are no policies",
      take: () => ({ retry: false, why: "there are no policies" }),
      takeHedge: () => false,
      tokens: () => 0,
    },
    hedgeAfterMs: Number.POSITIVE_INFINITY,
    configure() {},
    createBreaker: () => BREAKER,
    createLatency: () => LATENCY,
  }),
  choose: (first) => first,
  classifyError: () => undefined,
  classifyHead: () => undefined,
  classifyTrailers: () => undefined,
};

/** Microseconds per verdict on known callers, with 1,000 rules for one service. */
function measureAccess(seconds: number): number {
  const callers = Array.from({ length: RULES }, (_, at) => `shop/caller-${at}`);
  const policies = Array.from({ length: RULES / RULES_PER_POLICY }, (_, at) => {
    const from = callers.slice(at * RULES_PER_POLICY, (at + 1) * RULES_PER_POLICY);
    return accessPolicy({ allow: from.map((caller) => ({ from: [caller], paths: ["/v1/*"] })) });
  });
  const { enforced } = new AccessTable(policies).find("shop/orders" as ServiceKey) ?? {};
  const judgeAll = () => {
    for (const caller of callers) {
      const verdict = enforced?.judge(caller, { kind: "http", method: "GET", path: "/v1/orders" });
      if (verdict?.isAdmitted !== true) throw new Error(`${caller} was refused`);
    }
  };
  judgeAll();
  let judged = 0;
  const startedAt = performance.now();
  while (performance.now() - startedAt < seconds * 1_000) {
    judgeAll();
    judged += callers.length;
  }
  return (1_000 * (performance.now() - startedAt)) / judged;
}

/** Half of the templates begin like the path, and the one that matches is the last. */
function withTemplates(mesh: Mesh): Mesh {
  const others = Array.from({ length: TEMPLATES - 1 }, (_, at) =>
    at % 2 === 0 ? `/things-${at}/{id}` : `/orders/{id}/part-${at}`,
  );
  const policy = dataPolicy({ paths: [...others, "/orders/{id}"] });
  Object.assign(mesh.requests.options, { privacy: dataPolicies([policy], () => mesh.view) });
  return mesh;
}

/** Formats and encodes each line. Like the sockets, its file takes no system call. */
function accessLog(): (record: DecisionRecord) => void {
  const output: Output = { write: (bytes, done) => done(null, bytes.length), close() {} };
  const log = new AccessFile(output, {
    onDropped(_lines, why) {
      throw new Error(`the access log has dropped lines: ${why}`);
    },
  });
  return (record) => log.add(record);
}

function checkRedacted({ path }: DecisionRecord): void {
  if (path !== "/orders/{id}") throw new Error(`${path} was recorded`);
}

export function run(options: BenchOptions): Promise<Outcome> {
  const withDefaults = () =>
    new Mesh(1, SERVICES, answerAll, [new Admission(() => SERVICE_DEFAULTS.admission)]);
  const subjects = [
    new DataPath("default policies", withDefaults()),
    new DataPath("no policies", new Mesh(1, SERVICES, answerAll, [], NO_POLICIES)),
    new DataPath(
      `DataPolicy, ${TEMPLATES} templates`,
      withTemplates(withDefaults()),
      checkRedacted,
    ),
    new DataPath("access log", withDefaults(), accessLog()),
  ];
  const seconds = options.seconds ?? DEFAULT_SECONDS;
  for (const subject of subjects) subject.measure(2 * seconds);
  const measurements = new Measurements();
  for (const [subject] of inTurn(subjects, options.rounds ?? DEFAULT_ROUNDS)) {
    const which = { case: "CPU per request", unit: "µs", better: "lower" } as const;
    measurements.add(subject.name, which, subject.measure(seconds));
  }
  for (let round = 0; round < (options.rounds ?? DEFAULT_ROUNDS); round += 1) {
    const which = { case: "1,000 access rules, per verdict", unit: "µs", better: "lower" } as const;
    measurements.add("access policies", which, measureAccess(seconds / 5));
  }
  const notes = ["both nodes of the data path; no system calls, no encryption"];
  return Promise.resolve({ rows: measurements.rows(), skipped: [], versions: {}, notes });
}
