/** This agent's record of its own traffic and of the mesh. */

import { HTTP_CALL_LISTENER } from "../../core/record.ts";
import type { Recorded, Records } from "../../core/records.ts";
import type { MeshView } from "../../core/view.ts";
import { History } from "../../observe/history.ts";
import { CONCERNS_MAX, type Concern } from "../../observe/report.ts";
import { Roster } from "../../observe/roster.ts";
import type { SystemClock } from "../../transport/clock.ts";
import type { AgentConfig } from "../config/config.ts";
import type { Queries } from "../queries/queries.ts";
import { AccessLog } from "../telemetry/access-log.ts";
import type { Log } from "../telemetry/log.ts";
import type { MetricsRegistry } from "../telemetry/metrics.ts";
import { Exporter } from "../telemetry/otlp/exporter.ts";
import { createCallMetrics, createServedMetrics } from "../telemetry/request-metrics.ts";
import { ServedRequests } from "../telemetry/served-requests.ts";
import { RecentDelays } from "./own-condition.ts";
import { SocketOwners } from "./socket-owners.ts";
import { TraceSpread } from "./trace-spread.ts";
import { type TakeUnrecorded, Traffic } from "./traffic.ts";

export interface ObservationOptions {
  readonly clock: SystemClock;
  readonly log: Log;
  readonly registry: MetricsRegistry;
  readonly config: Pick<AgentConfig, "otlp" | "logLevel">;
  /** The name of this agent. */
  readonly agent: string;
  readonly records: Records;
  readonly queries: Queries;
  readonly takeUnrecorded: TakeUnrecorded;
}

export class Observation {
  readonly history = new History();
  readonly roster = new Roster();
  readonly delays = new RecentDelays();
  /** Each is asked whenever the agent reports its condition. */
  readonly concerns = new Set<() => readonly Concern[]>();
  readonly traffic: Traffic;
  readonly served: ServedRequests;
  readonly accessLog: AccessLog;
  readonly exporter: Exporter | undefined;

  constructor(options: ObservationOptions) {
    const { config, agent, clock, log, registry, records, queries, takeUnrecorded } = options;
    const { otlp: settings, logLevel } = config;
    const exporter = settings && new Exporter({ settings, agent, clock, log, logLevel, registry });
    const spread = exporter && new TraceSpread(queries, records, (each) => exporter.add(each));
    this.exporter = exporter;
    this.accessLog = new AccessLog(registry, log.component("telemetry"));
    this.served = new ServedRequests(createServedMetrics(registry));
    const countCall = createCallMetrics(registry);
    const onAttributed = (recorded: Recorded) => {
      // The request of such a call is counted already.
      if (recorded.record.listener !== HTTP_CALL_LISTENER) countCall(recorded);
      if (exporter?.onRecord(recorded) === true) spread?.begin(recorded);
    };
    const hasProc = process.platform === "linux";
    const owners = new SocketOwners(
      () => portsOfInstances(queries.view()),
      () => clock.now(),
    );
    this.traffic = new Traffic(
      this.history,
      hasProc ? owners : undefined,
      clock,
      onAttributed,
      takeUnrecorded,
    );
  }

  /** The critical ones come first, because a report has room for only so many. */
  currentConcerns(): readonly Concern[] {
    const all = [...this.concerns].flatMap((concernsOf) => concernsOf());
    all.sort((one, other) => Number(other.isCritical) - Number(one.isCritical));
    return all.slice(0, CONCERNS_MAX);
  }
}

/** Where the instances of this host listen, and their services. */
function portsOfInstances({ services, self }: MeshView): ReadonlyMap<number, string> {
  const ports = new Map<number, string>();
  for (const { key, protocol, instances } of services.values()) {
    if (protocol === "actor") continue;
    for (const { agent, address, registered } of instances) {
      const port = Number(/:(\d+)$/.exec(address)?.[1] ?? 0);
      if (agent === self && port > 0) ports.set(port, registered?.service ?? key);
    }
  }
  return ports;
}
