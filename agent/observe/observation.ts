/** This agent's record of its own traffic and of the mesh, and its queries to the others. */

import type { LocalInstance } from "../../core/ends/gate.ts";
import type { Recorded } from "../../core/records.ts";
import { readKeptCertificate } from "../../core/trust/certificate.ts";
import type { NodeId, ServiceKey } from "../../core/types.ts";
import type { MeshView } from "../../core/view.ts";
import { isReported } from "../../observe/changes.ts";
import { History } from "../../observe/history.ts";
import type { ReportedEvent } from "../../observe/report.ts";
import { Roster } from "../../observe/roster.ts";
import type { MeshNode } from "../assemble.ts";
import type { AgentConfig } from "../config/config.ts";
import type { EarlyParts } from "../daemon/parts.ts";
import { readinessOf } from "../daemon/readiness.ts";
import { descriptorReader } from "../telemetry/descriptors.ts";
import type { EventBus } from "../telemetry/events.ts";
import { Exporter } from "../telemetry/otlp/exporter.ts";
import { createCallMetrics, createServedMetrics } from "../telemetry/request-metrics.ts";
import type { Asker } from "./ask.ts";
import { CallerSearch } from "./caller-search.ts";
import { MeshWatch } from "./mesh-watch.ts";
import { ownCondition, RecentDelays } from "./own-condition.ts";
import { policiesInForce } from "./policies.ts";
import { RequestSearch } from "./request-search.ts";
import { ServedRequests } from "./served-requests.ts";
import { SocketOwners } from "./socket-owners.ts";
import { TraceSpread } from "./trace-spread.ts";
import { Traffic } from "./traffic.ts";

export type ObservationParts = Pick<EarlyParts, "clock" | "log" | "registry"> & {
  readonly config: Pick<AgentConfig, "otlp" | "logLevel">;
  /** The name of this agent. */
  readonly agent: string;
};

export class Observation {
  readonly history = new History();
  readonly roster = new Roster();
  readonly delays = new RecentDelays();
  readonly traffic: Traffic;
  readonly served: ServedRequests;
  readonly exporter: Exporter | undefined;
  /** Once there are other agents, and if there is a collector. */
  spread: TraceSpread | undefined;

  constructor({ config, agent, clock, log, registry }: ObservationParts, view: () => MeshView) {
    const { otlp: settings, logLevel } = config;
    if (settings !== undefined) {
      this.exporter = new Exporter({ settings, agent, clock, log, logLevel, registry });
    }
    this.served = new ServedRequests(createServedMetrics(registry));
    const countCall = createCallMetrics(registry);
    const onAttributed = (recorded: Recorded) => {
      countCall(recorded);
      if (this.exporter?.onRecord(recorded) === true) this.spread?.begin(recorded);
    };
    const hasProc = process.platform === "linux";
    const owners = new SocketOwners(
      () => portsOfInstances(view()),
      () => clock.now(),
    );
    this.traffic = new Traffic(this.history, hasProc ? owners : undefined, clock, onAttributed);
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

export interface Watching {
  readonly watch: MeshWatch;
  readonly requests: RequestSearch;
  readonly callers: CallerSearch;
}

export function openWatch(parts: EarlyParts, node: MeshNode<LocalInstance>): Watching {
  const { clock, events, observation, records, data } = parts;
  const { history, roster, delays, served } = observation;
  observation.traffic.takeUnrecorded = () => node.actors.router.unrecorded.take();
  const sources = {
    node,
    data,
    clock,
    startedMs: Math.round(performance.timeOrigin),
    delays,
    descriptors: descriptorReader(),
    reasons: () => readinessOf({ ...parts, node }, true).reasons,
  };
  const asker: Asker = {
    clock,
    view: () => node.view(),
    call: (peer, address, payload, deadlineMs, done) =>
      node.links.call(peer, address, payload, deadlineMs, done),
  };
  const certificateOf = (member: NodeId) =>
    readKeptCertificate(node.directory.get(member)?.certificate);
  const observedBy = (member: NodeId) => certificateOf(member)?.observe ?? [];
  const requests = new RequestSearch(records, served, asker, observedBy);
  const { exporter } = observation;
  if (exporter !== undefined) {
    observation.spread = new TraceSpread(asker, records, (recorded) => exporter.add(recorded));
  }
  const callers = new CallerSearch(asker, (namespace) => node.access.seen.of(namespace));
  const watch = new MeshWatch({
    ...asker,
    history,
    roster,
    answerOther: (peer, fields) =>
      requests.answer(peer, fields) ?? callers.answer(fields) ?? observation.spread?.answer(fields),
    condition: () => ownCondition(sources),
    eventsAfter: (seq) => reportedAfter(events, seq),
    validityOf: certificateOf,
    isRevoked: parts.isRevoked,
    drills: () => node.protection.faults.active,
    policiesOf: (service) =>
      policiesInForce(service as ServiceKey, {
        routing: node.routing,
        faults: node.protection.faults.active,
        settingsOf: (key, parent) => node.serviceSettings.find(key, parent),
        accessOf: (key) => node.access.policiesOf(key),
        limitsOf: (key) => node.protection.limits.policiesOf(key),
      }),
  });
  return { watch, requests, callers };
}

function reportedAfter(events: EventBus, seq: number): ReportedEvent[] {
  return events
    .recent(Number.MAX_SAFE_INTEGER)
    .filter((event) => event.seq > seq && isReported(event.type))
    .map((event) => ({
      seq: event.seq,
      at: Date.parse(event.time),
      type: event.type,
      subject: event.instance ?? event.member ?? event.memberId ?? "",
      service: event.service ?? "",
      agent: event.agent ?? "",
      detail: event.detail ?? "",
    }));
}
