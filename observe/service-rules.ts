/** What is wrong with a service as a whole: no instance, errors everywhere, limits, refused callers. */

import { isActorService } from "../core/actors/definition.ts";
import { IDLE_TIMEOUT_REMEDY } from "../core/errors.ts";
import type { Finding } from "./contract.ts";
import type { Facts, FindingsOf } from "./facts.ts";
import { formatRate, formatShare, listNames, plural, shortService } from "./format.ts";
import { OTHER } from "./history.ts";
import type { ReportedEvent } from "./report.ts";
import { isServing, type JudgedService, levelOf } from "./services.ts";
import { commonFailure, symptomsOf } from "./symptoms.ts";

/** Requests in half a minute; fewer may be chance. */
const TELLING_REQUESTS = 3;
/** Events after which an instance, or all those of a member, get no more requests. */
const LOSSES: ReadonlySet<string> = new Set([
  "instance.failing",
  "instance.maintenance",
  "member.dead",
  "member.left",
  "member.revoked",
  "instance.deregistered",
  "member.revoked",
  "member.maintenance",
]);

/** Errors with which the mesh answers before it looks for an instance. */
const UNROUTED: ReadonlySet<string> = new Set([
  "no_route",
  "misdirected",
  "bad_request",
  "unsupported",
  "loop_detected",
]);

export const serviceFindings: FindingsOf = (facts) =>
  facts.services.flatMap((service) => {
    if (service.kind === "clients") return [];
    const found = [
      withoutInstance(service, facts) ?? failing(service, facts),
      unretried(service, facts),
      limited(service, facts),
    ];
    return found.filter((finding) => finding !== undefined);
  });

/** Whether its failures are mostly answers of its own routes, or of the mesh in their place. */
function isUnrouted(service: JudgedService, facts: Facts): boolean {
  const failure = commonFailure(service, facts);
  const hasRoutes = facts.tally.addressed.get(service.key)?.requests !== service.sum.requests;
  return UNROUTED.has(failure) || (failure === "invalid_route" && hasRoutes);
}

function withoutInstance(service: JudgedService, facts: Facts): Finding | undefined {
  const { key, name, kind, instances, signals, isKnown } = service;
  if (kind !== "service" || instances.some(isServing)) return undefined;
  const { sum } = service;
  // Its routes serve its callers, or it is they that fail them.
  const isRouted =
    signals.rate > 0 &&
    sum.errors === 0 &&
    facts.tally.addressed.get(key)?.requests !== sum.requests;
  if (isRouted || isUnrouted(service, facts)) return undefined;
  const about = { service: key, node: null };
  const since =
    sum.breakdowns > 0 ? facts.troubleSince("breakdowns", key) : lostSince(service, facts);
  if (!isKnown) {
    // Routes may answer requests to Gateways and to services without instances.
    if (sum.breakdowns < TELLING_REQUESTS) return undefined;
    const callers = callersOf(key, facts, ({ errors }) => errors > 0);
    return {
      ...about,
      since,
      id: `unknown_service ${key}`,
      rule: "unknown_service",
      level: "warning",
      title: `No agent offers ${name}`,
      brief: "no agent offers it",
      reason: `${formatRate(signals.rate)} from ${callers} fail.`,
      remedy: isActorService(key)
        ? "Correct the name, or start a program that hosts it; see: grapevine actors"
        : `Correct the name, or: grapevine register ${name} --port PORT`,
    };
  }
  // A service that was taken down together with its hosts is reported only if it is still called.
  if (instances.length === 0 && signals.rate === 0) return undefined;
  if (instances.some(({ isStarting }) => isStarting)) return undefined;
  const shutOut = instances.filter(({ state }) => state === "passing").map(({ id }) => id);
  if (shutOut.length > 0) {
    return {
      ...about,
      since,
      id: `no_instance ${key}`,
      rule: "no_instance",
      level: "critical",
      title: `${name} has no healthy instance within its regions`,
      brief: "no instance within its regions",
      reason: `A DataPolicy shuts out ${listNames(shutOut)}. Every request to it fails.`,
      remedy: "Start an instance on a host within the regions; see: grapevine policy get",
    };
  }
  const lost = instances.filter(({ state }) => state === "unreachable");
  const why =
    lost.length > 0
      ? `${listNames([...new Set(lost.map(({ id }) => id))])} went down with ${listNames([...new Set(lost.map(({ agent }) => agent))])}.`
      : instances.length === 0
        ? "It has no instances left."
        : `${plural(instances.length, "instance")} ${instances.length === 1 ? "is" : "are"} failing or in maintenance.`;
  return {
    ...about,
    since,
    id: `no_instance ${key}`,
    rule: "no_instance",
    level: "critical",
    title: `${name} has no healthy instance`,
    brief: "no healthy instance",
    reason: `${why} Every request to it fails.`,
    remedy: isActorService(key)
      ? "Start a program that hosts it; see: grapevine actors"
      : `Start an instance; see: grapevine services ${name}`,
  };
}

/** When the last instance became unusable; the moment itself if that is not known. */
function lostSince({ key, instances }: JudgedService, { events, at }: Facts): number {
  const subjects = new Set(instances.flatMap(({ id, agent }) => [id, agent]));
  const isLoss = ({ type, subject, service }: ReportedEvent) =>
    LOSSES.has(type) && (subjects.has(subject) || service === key);
  return events.findLast((event) => event.at <= at && isLoss(event))?.at ?? at;
}

/** All instances alike: the cause is what they share. */
function failing(service: JudgedService, facts: Facts): Finding | undefined {
  const { key, name, kind, instances, sum, passesOn, protocol } = service;
  // What a Gateway's routes send on is counted under their backends, but belongs to its requests, too.
  const isEntrance = instances.length === 0 || isUnrouted(service, facts);
  const whole = isEntrance ? facts.tally.addressed.get(key) : undefined;
  const signals = sum.ofBreakdowns(facts.tally.seconds, whole?.requests);
  const level = levelOf(signals);
  if (level === "ok" || passesOn !== null) return undefined;
  const isBlamed = instances.some(({ isFailing, brokenAt }) => isFailing || brokenAt > 0);
  if (isBlamed && protocol !== "actor") return undefined;
  const { reason, remedy } = diagnose(service, facts);
  return {
    service: kind === "outside" ? null : key,
    node: null,
    since: facts.troubleSince("breakdowns", key),
    id: `service_errors ${key}`,
    rule: "service_errors",
    level,
    title: `${name} fails ${formatShare(signals.errors)} of its requests`,
    brief: `${formatShare(signals.errors)} errors`,
    reason: `${reason}${symptomsOf(service, facts)}`,
    remedy,
  };
}

function diagnose(service: JudgedService, facts: Facts): Pick<Finding, "reason" | "remedy"> {
  const { key, name, kind } = service;
  const instances = service.instances.filter(({ isShutOut }) => !isShutOut);
  const callers = callersOf(key, facts, ({ errors }) => errors > 0);
  if (key === OTHER) {
    return {
      reason: "These are the requests to services for which the history has no room.",
      remedy: "Find them with: grapevine explain --last 20",
    };
  }
  if (kind === "outside") {
    return {
      reason: `It is outside the mesh, and called by ${callers}.`,
      remedy: "Ask its operator, and see: grapevine explain --last 20",
    };
  }
  const [first] = instances;
  const failure = commonFailure(service, facts);
  // A service that has instances is unknown to callers that ask for a port that it does not offer.
  if (first === undefined || isUnrouted(service, facts) || failure === "unknown_service") {
    return {
      reason: `These requests of ${callers} reach no instance.`,
      remedy: "Correct the caller or the route; for the reason: grapevine explain --last 20",
    };
  }
  if (isActorService(key)) {
    return {
      reason: `These are calls of ${callers}.`,
      remedy: `Read the log of ${name} on ${first.agent}; for the errors, on a caller's host: grapevine explain --last 20`,
    };
  }
  if (failure === "idle_timeout") {
    return {
      reason: "Its responses do not begin within a minute.",
      remedy: `Read the log of ${name} on ${first.agent}; ${IDLE_TIMEOUT_REMEDY}`,
    };
  }
  return {
    reason:
      instances.length === 1
        ? "It has only one instance."
        : `Its ${instances.length} instances fail alike: the cause is in what they share, such as a release or a database.`,
    remedy: `Read the log of ${name} on ${first.agent}`,
  };
}

function unretried({ key, name, sum }: JudgedService, facts: Facts): Finding | undefined {
  if (sum.unretried < TELLING_REQUESTS) return undefined;
  return {
    service: key,
    node: null,
    since: facts.troubleSince("unretried", key),
    id: `retries_exhausted ${key}`,
    rule: "retries_exhausted",
    level: "warning",
    title: `Failed requests to ${name} are no longer retried`,
    brief: "retry budget exhausted",
    reason: `Its retry budget is exhausted: ${plural(sum.unretried, "request")} failed without a retry in the last ${facts.tally.seconds} s.`,
    remedy: `Fix the cause of the failures; the budget recovers on its own`,
  };
}

function limited({ key, name, sum, instances }: JudgedService, facts: Facts): Finding | undefined {
  if (sum.limited < TELLING_REQUESTS) return undefined;
  const callers = callersOf(key, facts, (each) => each.limited > 0);
  const onsets = [...facts.tally.edges()]
    .filter((edge) => edge.to === key && edge.sum.limited > 0)
    .map(({ from }) => facts.troubleSince("limited", key, { from }));
  // A RateLimit holds for the service as a whole, however many instances it has.
  const isPolicy =
    facts.tally.breakdowns.commonEnding(key, (each) => each.limited) === "rate_limited";
  return {
    service: key,
    node: null,
    since: Math.min(...onsets),
    id: `limit ${key}`,
    rule: "limit",
    level: sum.limited / sum.requests >= 0.1 ? "critical" : "warning",
    title: `${name} has reached a limit`,
    brief: "limit reached",
    reason: `${plural(sum.limited, "request")} of ${callers} ${sum.limited === 1 ? "was" : "were"} refused in the last ${facts.tally.seconds} s: ${isPolicy ? "more than a RateLimit allows" : "too many at once, or more than the service allows"}.`,
    remedy: isPolicy
      ? `Slow ${callers} down, or raise the limit; see: grapevine policy get`
      : `Slow ${callers} down, or add instances: ${name} has ${instances.length}`,
  };
}

/** Callers whose requests are answered with 403, one finding for each pair. */
export const refusalFindings: FindingsOf = (facts) =>
  [...facts.tally.edges()]
    .filter(({ sum }) => sum.refused > 0)
    .map(({ from, to, sum }): Finding => {
      const name = shortService(to);
      const caller = shortService(from);
      return {
        service: to.includes("/") ? to : null,
        node: null,
        since: facts.troubleSince("refused", to, { from }),
        id: `refused_caller ${from} ${to}`,
        rule: "refused_caller",
        level: "warning",
        title: `Requests from ${caller} to ${name} are refused`,
        brief: `refuses ${caller}`,
        reason: `${plural(sum.refused, "request")} ${sum.refused === 1 ? "was" : "were"} refused by a policy in the last ${facts.tally.seconds} s.`,
        remedy: `Allow it, or stop the caller; for the reason: grapevine explain --last 20`,
      };
    });

function callersOf(
  key: string,
  { tally }: Facts,
  isMeant: (sum: JudgedService["sum"]) => boolean,
): string {
  const found = [...tally.edges()].filter(({ to, sum }) => to === key && isMeant(sum));
  return listNames(found.map(({ from }) => shortService(from))) || "clients";
}
