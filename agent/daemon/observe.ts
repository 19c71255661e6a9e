/** Distributes what a node reports to logs, events, decision records, metrics and the database. */

import { ObjectPool } from "../../core/collections/object-pool.ts";
import { GrapevineError } from "../../core/errors.ts";
import type { LinkEvent } from "../../core/link/links.ts";
import type { DecisionRecord, Draft } from "../../core/record.ts";
import type { Recorded } from "../../core/records.ts";
import { releaseRecord } from "../../core/router/draft-record.ts";
import type { DirectoryReport } from "../../membership/directory/directory.ts";
import type { NodeListener } from "../../node/contract.ts";
import { NotableRequests } from "../../observe/notable.ts";
import { afterTurn } from "../../transport/loop/turn-end.ts";
import { summarized } from "../actors/problems.ts";
import { CloneJudge } from "../identity/clone-judge.ts";
import type { RegistrationEvent } from "../registrations/registrations.ts";
import { type AccessObserver, observeAccess } from "../telemetry/access.ts";
import { createAccessLog } from "../telemetry/access-log.ts";
import type { EventBus } from "../telemetry/events.ts";
import type { Log } from "../telemetry/log.ts";
import { MemberLog } from "../telemetry/member-log.ts";
import { createRequestMetrics } from "../telemetry/request-metrics.ts";
import { instanceSubject, type Publish, ViewEvents } from "../telemetry/view-events.ts";
import { auditEvents } from "./oversight.ts";
import type { AgentParts, Parts } from "./parts.ts";
import { enforceRevocations } from "./revocations.ts";

export type NodeObservers = Parts<
  | "config"
  | "log"
  | "events"
  | "audit"
  | "registry"
  | "records"
  | "observation"
  | "state"
  | "meshCache"
  | "trust"
  | "isRevoked"
  | "planes"
  | "changes"
  | "opened"
  | "failure"
>;
export type NodeUsers = Parts<"forwards" | "names" | "gateways" | "journal" | "auditor">;

/** `users` are created after the node. */
export function observeNode(
  parts: NodeObservers,
  epoch: number,
  users: () => NodeUsers,
): NodeListener {
  const { log, events, registry, meshCache } = parts;
  const { roster } = parts.observation;
  auditEvents(events, parts.audit);
  const access = observeAccess(registry, log.component("policies"));
  const membership = log.component("membership");
  const members = new MemberLog(log);
  const viewEvents = createViewEvents(parts, members);
  const { addressing, onDialed } = parts.planes;
  const clones = new CloneJudge(epoch);
  const onDuplicate = (rivalEpoch?: number) => {
    if (clones.mustStop(process.uptime() * 1_000, rivalEpoch)) stopAsClone(parts);
  };
  return {
    onView: (view, former) => {
      members.onView(view);
      viewEvents.onView(view, former);
      meshCache.onView(view, Date.now());
      roster.onView(view, former, Date.now());
      for (const onChange of parts.changes) onChange();
      for (const follower of [users().forwards, users().names]) {
        follower
          .onView(view)
          .catch((error: unknown) => log.root.warn({ error }, "cannot replace a listener"));
      }
    },
    onMemberEvent: (event) => {
      const isSilence = event.kind === "suspect" || event.kind === "dead";
      if (!isSilence || !viewEvents.isDismissed(event.peer)) members.onEvent(event);
      if (event.kind === "duplicate_identity") onDuplicate(event.epoch);
      if (event.kind === "joined") addressing.onMemberJoined();
      if (event.kind === "dead" || event.kind === "left") users().auditor.onGone(event.peer);
      if (event.kind === "forgotten") meshCache.forget(event.peer);
    },
    onLinkEvent: (event) => observeLink(event, members.nameOf(event.peer), events, log),
    onDocument: (owner, message, part) => meshCache.keepStatement(owner, message, part),
    onObsolete: (message) => meshCache.discard(message),
    ...observePolicies(parts, access, users),
    onRevocations: () => {
      enforceRevocations(parts);
      viewEvents.onRevocations();
    },
    onRefused: (peer, why) => membership.warn({ peer }, `refused a message from ${peer}: ${why}`),
    onDirectoryReport: (report) => {
      logReport(report, log);
      if (report.kind === "outrun") clones.onForeignStatement(report.epoch);
      if (report.kind === "duplicate_identity") onDuplicate();
    },
    onDialed: (address, failure) => {
      onDialed(address, failure);
      addressing.onDialed(address, failure);
    },
    onRecord: afterTurn(recordReader(parts, users)),
    onForeignClaim: (peer, workload) =>
      access.onForeignClaim(members.nameOf(peer) ?? peer, workload),
    onBreaker: (instance, state) => events.publish(`breaker.${state}`, instanceSubject(instance)),
    onActorProblem: summarized((text) => log.component("actors").warn(text)),
    onActorTimerFailed: (type, key, thrown) =>
      log
        .component("actors")
        .error({ err: thrown }, `a timer or onStop hook of ${type}/${key} threw`),
  };
}

function observePolicies(
  { state, changes }: NodeObservers,
  access: AccessObserver,
  users: () => NodeUsers,
): Pick<NodeListener, "onPolicies" | "onPolicy" | "onAccess"> {
  return {
    onPolicies: () => {
      void users().gateways.update();
      for (const onChange of changes) onChange();
      users().journal.onPolicies();
      users().auditor.usage.settle();
    },
    onPolicy: (hash, message) => {
      state.keepPolicy(hash, message);
      if (message !== undefined) users().journal.onPolicy(hash);
    },
    onAccess: (report) => {
      access.onVerdict(report);
      users().auditor.onVerdict(report);
    },
  };
}

function createViewEvents(parts: NodeObservers, members: MemberLog): ViewEvents {
  const { events, meshCache, opened, isRevoked } = parts;
  let isStarting = true;
  void opened.promise.then(() => {
    isStarting = false;
  });
  const publish: Publish = (type, subject) => {
    events.publish(type, subject);
    if (type === "member.revoked") members.onDismissed(subject.memberId ?? "", "revoked");
    if (type === "member.replaced") members.onDismissed(subject.memberId ?? "", "replaced");
  };
  return new ViewEvents(publish, {
    isRevoked,
    isStarting: () => isStarting,
    acquaintances: meshCache.peers().map(({ id }) => id),
  });
}

/** Passes each decision record on to history, metrics and logs, and releases it unless one of them keeps it. */
function recordReader(
  { log, records, registry, observation }: NodeObservers,
  users: () => NodeUsers,
): (record: DecisionRecord) => void {
  const { traffic, exporter } = observation;
  const notable = new NotableRequests();
  const logAccess = createAccessLog(log.component("access"));
  const metrics = createRequestMetrics(registry);
  const spares = new ObjectPool<Draft<Recorded>>();
  return (record) => {
    const recorded = spares.take() ?? { record, from: "", isNotable: false };
    recorded.record = record;
    recorded.from = "";
    recorded.isNotable = notable.isNotable(record);
    // First, because it usually knows who has sent the request.
    traffic.onRecord(recorded);
    users().auditor.usage.onRecord(record);
    const isCopied = records.add(recorded);
    // Actor calls are only sampled, so their counts would be misleading.
    if (record.kind !== "actor") metrics.onRecord(record);
    logAccess(record);
    observation.accessLog.add(record);
    // The exporter keeps records until it has sent their spans.
    if (!isCopied || exporter !== undefined) return;
    spares.give(recorded);
    releaseRecord(record);
  };
}

function stopAsClone({ failure, config }: Pick<AgentParts, "failure" | "config">): void {
  failure.reject(
    new GrapevineError(
      "conflict",
      `another agent is running with the same identity (${config.dataDir}); stopping this one. ` +
        "Give each agent its own data directory and identity",
    ),
  );
}

export function observeRegistrations(
  event: RegistrationEvent,
  { log, audit }: Pick<AgentParts, "log" | "audit">,
): void {
  const logger = log.component("registrations");
  if (event.type === "health") {
    logger.info(event, `${event.key} is ${event.health}: ${event.message}`);
  } else if (event.type === "refused") {
    logger.warn({ key: event.key }, `${event.key} is kept on disk but not used: ${event.message}`);
  } else {
    logger.info(event, `${event.key} ${event.type}`);
    audit.record(`instance.${event.type}`, { instance: event.key });
  }
}

function observeLink(event: LinkEvent, name: string | undefined, events: EventBus, log: Log): void {
  const { peer } = event;
  if (event.kind === "dial_failed") {
    const { address, reason } = event;
    log
      .component("links")
      .info({ peer, address }, `no link to ${peer} at ${address}: ${reason.detail}`);
    return;
  }
  const subject = { ...(name === undefined ? {} : { member: name }), memberId: peer };
  if (event.kind === "link_up") events.publish("link.opened", subject);
  else events.publish("link.closed", { ...subject, detail: event.reason.detail });
  log.component("links").debug(event, `${event.kind.replace("_", " ")}: ${peer}`);
}

function logReport(report: DirectoryReport, log: Log): void {
  const logger = log.component("directory");
  switch (report.kind) {
    case "refused":
      logger.warn(report, `refused a document: ${report.reason}`);
      return;
    case "not_offered":
      logger.error(report, `${report.instance} is not published: ${report.reason}`);
      return;
    case "policy_refused":
      logger.warn(report, `refused a policy: ${report.reason}`);
      return;
    case "duplicate_identity":
      logger.error(report, "another agent is running with this agent's key; stop one of them");
      return;
    case "equivocation":
      logger.warn(report, `${report.owner} published two documents with the same number`);
      return;
    case "expired":
      logger.debug(report, `dropped the document of ${report.owner}, whose lease is over`);
      return;
    case "outrun":
      logger.info(report, "superseded documents from an earlier start of this agent");
  }
}
