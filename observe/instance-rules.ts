/** Single instances that fail, are slow, fail their check, or were registered twice. */
import type { Finding } from "./contract.ts";
import { eventTime, type Facts, type FindingsOf, isSilent } from "./facts.ts";
import {
  formatDuration,
  formatRate,
  formatShare,
  instanceName,
  listNames,
  plural,
  shortService,
} from "./format.ts";
import {
  isServing,
  type JudgedInstance,
  type JudgedService,
  levelOf,
  medianOf,
} from "./services.ts";
import { symptomsOf } from "./symptoms.ts";

const AVOIDED_ERRORS_MAX = 0.01;

export const instanceFindings: FindingsOf = (facts) => {
  const nodes = new Map(facts.surroundings.nodes.map((node) => [node.name, node]));
  // Actors are bound to their hosts, so a host cannot be compared with the others.
  const services = facts.services.filter(({ protocol }) => protocol !== "actor");
  return services.flatMap((service) =>
    service.instances.flatMap((instance) => {
      const node = nodes.get(instance.agent);
      // A node's problem is reported once, and not again for each of its instances.
      if (node !== undefined && node.state !== "alive") return [];
      if (node !== undefined && isSilent(node, facts.parts.get(node.name))) return [];
      const found = conflicting(service, instance, facts) ?? troubled(service, instance, facts);
      return found === undefined ? [] : [found];
    }),
  );
};

function troubled(
  service: JudgedService,
  instance: JudgedInstance,
  facts: Facts,
): Finding | undefined {
  if (instance.state === "failing" && !instance.isStarting) {
    // The service that registered it reports its check.
    const isSelected = (instance.registered?.service ?? service.key) !== service.key;
    return isSelected ? undefined : failingCheck(service, instance, facts);
  }
  if (!isServing(instance)) return undefined;
  if (instance.isFailing || (instance.brokenAt > 0 && service.passesOn === null)) {
    return failing(service, instance, facts);
  }
  return instance.isSlow ? slow(service, instance, facts) : undefined;
}

function aboutOf(service: JudgedService, rule: Finding["rule"], { id }: JudgedInstance) {
  return { id: `${rule} ${service.key}/${id}`, rule, service: service.key, node: null };
}

function failing(service: JudgedService, instance: JudgedInstance, facts: Facts): Finding {
  const { signals, id, agent, brokenAt } = instance;
  const name = instanceName(service.key, id);
  const own = instance.registered ?? { service: service.key, id };
  const share = formatShare(signals.errors);
  // Agents avoid it before its failures are counted, or because it does not answer in time.
  const isAvoided = !instance.isFailing && signals.errors < AVOIDED_ERRORS_MAX;
  const others = service.instances.filter((other) => other !== instance && isServing(other));
  const { errors, rate } = service.signals;
  const whole =
    errors < 0.001
      ? "Retries hide it from callers."
      : `${service.name} as a whole fails ${formatShare(errors)} of ${formatRate(rate)}.`;
  const avoided =
    brokenAt === 0
      ? ""
      : ` ${plural(brokenAt, "agent")} ${brokenAt === 1 ? "avoids" : "avoid"} it.`;
  return {
    ...aboutOf(service, "instance_errors", instance),
    level: levelOf(service.signals) === "critical" ? "critical" : "warning",
    since: facts.troubleSince("failures", service.key, { instance: id }),
    title: isAvoided
      ? `${name} is avoided: it failed, or did not answer in time`
      : `${name} fails ${share} of its requests`,
    brief: isAvoided ? `${id}: avoided` : `${id}: ${share} errors`,
    reason: `${compare(others)}${differs(instance, others)} ${whole}${avoided}${symptomsOf(service, facts)}`,
    remedy: instance.hasStandIn
      ? `On ${agent}: grapevine maintenance on ${shortService(own.service)} --instance ${own.id}`
      : `Read the log of ${service.name} on ${agent}. Keep it in service: no other instance can take its requests`,
  };
}

function compare(others: readonly JudgedInstance[]): string {
  const [only] = others;
  if (only === undefined) return "It is the only instance.";
  const usual = others.reduce((sum, { signals }) => sum + signals.errors, 0) / others.length;
  if (others.length === 1) return `${only.id} fails ${formatShare(usual)}.`;
  return `The other ${others.length} fail ${formatShare(usual)}.`;
}

/** Whether it alone runs its version. */
function differs({ version }: JudgedInstance, others: readonly JudgedInstance[]): string {
  const versions = [...new Set(others.map((other) => other.version))];
  if (version === "" || versions.length === 0 || versions.includes(version)) return "";
  const verb = others.length === 1 ? "runs" : "run";
  return ` Only this one runs ${version}; the rest ${verb} ${listNames(versions)}.`;
}

function slow(service: JudgedService, instance: JudgedInstance, facts: Facts): Finding {
  const { id, agent, latencyMs, signals } = instance;
  const others = service.instances.filter((other) => other !== instance);
  const usualMs = medianOf(others.flatMap((other) => other.latencyMs ?? [])) ?? 0;
  const rates = service.instances.reduce((sum, each) => sum + each.signals.rate, 0);
  const share = formatShare(signals.rate / (rates || 1));
  return {
    ...aboutOf(service, "slow_instance", instance),
    level: "warning",
    since: facts.slowSince(service.key, id, (latencyMs ?? 0) / 2),
    title: `${instanceName(service.key, id)} is slow: ${formatDuration(latencyMs)}, the others ${formatDuration(usualMs)}`,
    brief: `${id}: ${formatDuration(latencyMs)}`,
    reason: `Callers avoid it: it gets ${share} of the requests.${differs(instance, others)}`,
    remedy: `Check CPU, disk and garbage collection on ${agent}`,
  };
}

function failingCheck(service: JudgedService, instance: JudgedInstance, facts: Facts): Finding {
  const { id, agent } = instance;
  const { instances } = service;
  const passing = instances.filter(isServing).length;
  return {
    ...aboutOf(service, "failing_check", instance),
    level: "warning",
    since: eventTime(facts, "instance.failing", id, service.key),
    title: `${instanceName(service.key, id)} fails its health check`,
    brief: `${id}: check fails`,
    reason: `It gets no requests. ${passing} of ${plural(instances.length, "instance")} of ${service.name} ${passing === 1 ? "is" : "are"} healthy.`,
    remedy: `On ${agent}: ${checkAdvice(service, instance, facts)}; traffic resumes automatically`,
  };
}

/** Servers answer with these if they do not know the host that a request names. */
const UNKNOWN_HOST_STATUSES: readonly number[] = [400, 421];

function checkAdvice({ key }: JudgedService, instance: JudgedInstance, { parts }: Facts): string {
  const { id, agent, address, registered } = instance;
  const { status } =
    parts
      .get(agent)
      ?.condition?.failedChecks?.find(
        (each) =>
          each.service === (registered?.service ?? key) && each.instance === (registered?.id ?? id),
      ) ?? {};
  if (status === undefined) return `start the server at ${address}`;
  const advice = UNKNOWN_HOST_STATUSES.includes(status)
    ? "if the server accepts only its own host names, register it with --check-host NAME"
    : "read the server's log, or correct the path of the check";
  return `the check gets HTTP ${status} from ${address}; ${advice}`;
}

function conflicting(
  service: JudgedService,
  instance: JudgedInstance,
  facts: Facts,
): Finding | undefined {
  if (!instance.conflict) return undefined;
  const { id, agent } = instance;
  const winner = service.instances.find((other) => other.id === id && !other.conflict);
  return {
    ...aboutOf(service, "conflict", instance),
    level: "warning",
    since: eventTime(facts, "instance.conflict", id, service.key),
    title: `${instanceName(service.key, id)} is registered on two nodes`,
    brief: `${id}: registered twice`,
    reason: `${winner?.agent ?? "Another node"} has the same instance id and gets the requests; the instance on ${agent} gets none.`,
    remedy: `On ${agent}: grapevine deregister ${service.name} --instance ${id}, and register it under another id`,
  };
}
