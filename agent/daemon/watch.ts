/** Connects the running node to the queries that agents ask each other about the mesh. */

import { encode } from "../../core/codec.ts";
import { titleOf } from "../../core/policy.ts";
import { readKeptCertificate } from "../../core/trust/certificate.ts";
import type { NodeId, ServiceKey } from "../../core/types.ts";
import type { LocalInstance } from "../../core/view.ts";
import type { MeshNode } from "../../node/mesh-node.ts";
import { isReported } from "../../observe/changes.ts";
import type { Finding } from "../../observe/contract.ts";
import {
  type Condition,
  FAILED_CHECKS_MAX,
  type FailedCheck,
  type ReportedEvent,
  type TrustCondition,
} from "../../observe/report.ts";
import { FAULT_KIND } from "../../policies/documents/injected-faults.ts";
import type { Auditor } from "../audit/auditor.ts";
import { kubectlDeletion, ownerOf } from "../kubernetes/owner.ts";
import { GATEWAYS_QUESTION, type Gateways } from "../listeners/gateways.ts";
import { ActorHosts } from "../observe/actor-hosts.ts";
import { CallerSearch } from "../observe/caller-search.ts";
import { MeshWatch } from "../observe/mesh-watch.ts";
import { type ConditionSources, ownCondition } from "../observe/own-condition.ts";
import { policiesInForce } from "../observe/policies.ts";
import { ProfileSearch } from "../observe/profile-search.ts";
import { RequestSearch } from "../observe/request-search.ts";
import { certificateFindings } from "../policies/certificate-ends.ts";
import { gatewayAgents } from "../policies/gateway-agents.ts";
import { closedPortConcern, UnservedListeners } from "../policies/unserved-listeners.ts";
import type { RegisteredInstance } from "../registrations/row.ts";
import { descriptorReader } from "../telemetry/descriptors.ts";
import type { EventBus } from "../telemetry/events.ts";
import { openAuditor, watchRequirements } from "./oversight.ts";
import type { Parts } from "./parts.ts";
import { PolicyJournal } from "./policy-journal.ts";
import { readinessOf } from "./readiness.ts";

export interface Watching {
  readonly watch: MeshWatch;
  readonly requests: RequestSearch;
  readonly callers: CallerSearch;
  readonly profiles: ProfileSearch;
  readonly journal: PolicyJournal;
  readonly auditor: Auditor;
  readonly actorHosts: ActorHosts;
}

type Watched = Parts<
  | "config"
  | "liveConfig"
  | "log"
  | "events"
  | "audit"
  | "registry"
  | "records"
  | "observation"
  | "queries"
  | "clock"
  | "state"
  | "trust"
  | "isRevoked"
  | "expiry"
  | "planes"
  | "data"
  | "registrations"
  | "node"
  | "gateways"
>;

export function openWatch(parts: Watched, trustCondition: () => TrustCondition): Watching {
  const { clock, events, observation, records, data, queries, node, gateways } = parts;
  const { history, roster, delays, served } = observation;
  const actorHosts = new ActorHosts(node.actors, clock, parts.registry);
  const sources = {
    node,
    data,
    clock,
    startedMs: Math.round(performance.timeOrigin),
    delays,
    actorHosts: () => actorHosts.conditions(),
    descriptors: descriptorReader(),
    reasons: () => readinessOf(parts, true).reasons,
    unreached: () => parts.planes.addressing.unreached(),
  };
  const certificateOf = (member: NodeId) =>
    readKeptCertificate(node.directory.get(member)?.certificate);
  const observedBy = (member: NodeId) => certificateOf(member)?.observe ?? [];
  const requests = new RequestSearch({
    queries,
    records,
    served,
    observedBy,
    mayObserve: (member, record) => node.privacy.mayObserve(member, record),
  });
  queries.handle(GATEWAYS_QUESTION, () => gateways.report().then(encode));
  const callers = new CallerSearch(queries, (namespace) => node.access.seen.of(namespace));
  const journal = new PolicyJournal(parts, node, queries);
  const auditor = openAuditor(parts, node, queries);
  const profiles = new ProfileSearch({ queries, records, served, control: node.control });
  const unmet = watchRequirements(parts, node);
  const gatewayFindings = watchGateways(parts, node, gateways);
  const watch = new MeshWatch({
    queries,
    history,
    roster,
    condition: () => ({ ...conditionOf(sources, parts), trust: trustCondition() }),
    violations: (egress) => [...unmet(egress), ...gatewayFindings()],
    eventsAfter: (seq) => reportedAfter(events, seq),
    validityOf: certificateOf,
    isShutOut: (instance) =>
      !node.privacy.mayServe(instance, node.privacy.rulesOf(instance.service)),
    isRevoked: parts.isRevoked,
    drills: () => drillsOf(node),
    policyChanges: () => journal.recent.list(clock.wall()),
    policiesOf: (service) => policiesInForce(service as ServiceKey, node),
  });
  return { watch, requests, callers, profiles, actorHosts, journal, auditor };
}

function watchGateways(
  { observation, clock }: Watched,
  node: MeshNode<LocalInstance>,
  gateways: Gateways,
): () => readonly Finding[] {
  observation.concerns.add(() =>
    gateways.waiting().map(({ gateway, why, sinceMs }) => closedPortConcern(gateway, why, sinceMs)),
  );
  const unserved = new UnservedListeners();
  const agents = () => gatewayAgents(node.directory, node.view());
  return () => {
    const documents = node.policies.documents();
    return [
      ...certificateFindings(documents, clock.wall()),
      ...unserved.findings(documents, agents, clock.wall()),
    ];
  };
}

function drillsOf({ faults, policies }: MeshNode<LocalInstance>) {
  return faults.active.map((drill) => {
    const [namespace = "", name = ""] = drill.name.split("/");
    const isOfCluster = policies
      .documents()
      .some((each) => titleOf(each) === `${FAULT_KIND} ${drill.name}` && ownerOf(each));
    return isOfCluster ? { ...drill, ending: kubectlDeletion(FAULT_KIND, namespace, name) } : drill;
  });
}

function conditionOf(sources: ConditionSources, parts: Watched): Condition {
  const { liveConfig, observation, registrations } = parts;
  const concerns = observation.currentConcerns();
  const failedChecks = failedChecksOf(registrations.list());
  return { ...ownCondition(sources), egress: liveConfig.current.egress, concerns, failedChecks };
}

/** Only the status leaves the host: the output of other checks may be confidential. */
function failedChecksOf(instances: readonly RegisteredInstance[]): FailedCheck[] {
  const failed = instances.flatMap(({ service, id, health, checkStatus }) => {
    const status = /^HTTP ([45]\d\d)\b/.exec(checkStatus?.message ?? "")?.[1];
    if (health !== "failing" || status === undefined) return [];
    return { service, instance: id, status: Number(status) };
  });
  return failed.slice(0, FAILED_CHECKS_MAX);
}

function reportedAfter(events: EventBus, seq: number): ReportedEvent[] {
  return events
    .recent(Number.MAX_SAFE_INTEGER)
    .filter((event) => event.seq > seq && isReported(event.type))
    .map((event) => ({
      seq: event.seq,
      at: Date.parse(event.time),
      type: event.type,
      subject: event.instance ?? event.member ?? event.memberId ?? event.policy ?? "",
      service: event.service ?? "",
      agent: event.agent ?? "",
      detail: event.detail ?? "",
    }));
}
