/** What the hosts of actors report: a failing store, stuck actors, and messages that are late or fail. */
import { actorTypeOf } from "../core/actors/definition.ts";
import type { ServiceKey } from "../core/types.ts";
import type { ActorHostRow, Finding } from "./contract.ts";
import type { Facts, FindingsOf } from "./facts.ts";
import { formatDuration, listNames, plural } from "./format.ts";
import type { Part } from "./part.ts";
import type { HostCondition } from "./report.ts";

/** Requests to a store are repeated, so a shorter failure goes unnoticed. */
const STORE_FAILING_MS = 2_000;
/** A message whose wake-up is lost waits a few seconds for the next one. */
const LATE_MS = 10_000;
const VERY_LATE_MS = 5 * 60_000;

const STORE_REMEDIES: Readonly<Record<string, string>> = {
  store_unavailable: "Check that the store runs, and that these hosts reach it",
  store_full: "Free space on the store's disk",
  store_sealed: "Restart the hosts with the store to which it has moved",
};

type Host = HostCondition & { readonly agent: string };

/** The hosts that have something to report, by service. */
export function actorHostsOf(parts: ReadonlyMap<string, Part>): Map<string, Host[]> {
  const hosts = [...parts.values()].flatMap(({ name, condition, missed }) =>
    (missed < 2 ? (condition?.actorHosts ?? []) : []).map((host) => ({ ...host, agent: name })),
  );
  return Map.groupBy(hosts, ({ service }) => service);
}

export function isTroubled(host: HostCondition): boolean {
  return hasFailingStore(host) || host.stuck + host.failedMessages > 0 || isLate(host);
}

export function refusesCalls({ mismatch }: HostCondition): boolean {
  return mismatch === "running";
}

function hasFailingStore({ storeError, storeFailingMs }: HostCondition): boolean {
  return storeError !== "" && storeFailingMs >= STORE_FAILING_MS;
}

function isLate({ dueMs }: HostCondition): boolean {
  return (dueMs ?? 0) >= LATE_MS;
}

export function actorHostRows(service: string, { surroundings, parts }: Facts): ActorHostRow[] {
  const known = surroundings.services.get(service);
  if (known?.protocol !== "actor") return [];
  const reported = actorHostsOf(parts).get(service) ?? [];
  return known.instances.map(({ id: instance, agent, address, state }) => {
    const host = reported.find((each) => each.instance === instance && each.agent === agent);
    const active = parts.get(agent)?.condition?.activations;
    const own = active?.find((each) => each.service === service && each.instance === instance);
    return {
      instance,
      agent,
      address,
      state,
      activations: own?.count ?? null,
      stuck: host?.stuck ?? 0,
      commitMs: host?.commitMs ?? null,
      conflicts: host?.conflicts ?? 0,
      dueMs: host?.dueMs ?? null,
      storeError: host?.storeError ?? "",
    };
  });
}

export const actorFindings: FindingsOf = ({ parts, at }) =>
  [...actorHostsOf(parts)].flatMap(([service, hosts]) => {
    // That is the cause of whatever else they report, and has a rule of its own.
    if (hosts.some(refusesCalls)) return [];
    const type = actorTypeOf(service as ServiceKey);
    const store = failingStore(type, hosts, at);
    const found = store
      ? [store]
      : [stuck(type, hosts), late(type, hosts, at), failing(type, hosts)];
    return found.flatMap((each) =>
      each === undefined ? [] : [{ ...each, id: `${each.rule} ${service}`, service, node: null }],
    );
  });

/** A failing store is the cause of the failing calls of its type, which are then not reported as well. */
export function isExplainedByStore({ rule, service }: Finding, all: readonly Finding[]): boolean {
  if (rule !== "service_errors") return false;
  const isCause = (each: Finding) =>
    each.rule === "actor_store" || (each.rule === "store_mismatch" && each.level === "critical");
  return all.some((each) => isCause(each) && each.service === service);
}

type Found = Omit<Finding, "id" | "service" | "node"> | undefined;

function namesOf(hosts: readonly Host[]): string {
  return listNames(hosts.map(({ instance, agent }) => `${instance} on ${agent}`));
}

function failingStore(type: string, all: readonly Host[], at: number): Found {
  const hosts = all.filter(hasFailingStore);
  const [first] = hosts;
  if (first === undefined) return undefined;
  const scope = hosts.length < all.length ? " It works for the other hosts." : "";
  return {
    rule: "actor_store",
    level: "critical",
    title: `The store of actor ${type} fails`,
    brief: first.storeError,
    reason: `${namesOf(hosts)} ${hosts.length === 1 ? "gets" : "get"} ${first.storeError}, so calls fail and messages wait.${scope}`,
    remedy: STORE_REMEDIES[first.storeError] ?? `Read the log of ${namesOf([first])}`,
    since: at - Math.max(...hosts.map(({ storeFailingMs }) => storeFailingMs)),
  };
}

function stuck(type: string, all: readonly Host[]): Found {
  const hosts = all.filter((host) => host.stuck > 0);
  if (hosts.length === 0) return undefined;
  const count = hosts.reduce((sum, host) => sum + host.stuck, 0);
  return {
    rule: "stuck_actor",
    level: "warning",
    title: `${plural(count, "key")} of actor ${type} got stuck`,
    brief: `${count} stuck`,
    reason: "A turn has long outlived its deadline, and all calls to its key wait for it.",
    remedy: `For the key and the method, read the log of ${namesOf(hosts)}`,
    since: Math.min(...hosts.map(({ stuckSince }) => stuckSince)),
  };
}

function late(type: string, hosts: readonly Host[], at: number): Found {
  if (!hosts.some(isLate)) return undefined;
  const dueMs = Math.max(...hosts.map((host) => host.dueMs ?? 0));
  return {
    rule: "late_messages",
    level: dueMs < VERY_LATE_MS ? "warning" : "critical",
    title: `Messages of actor ${type} are late`,
    brief: `messages ${formatDuration(dueMs)} late`,
    reason: `The oldest has been due for ${formatDuration(dueMs)}. Its receiver is slow or stuck, cannot start, or has no host on the same store.`,
    remedy: "See which wait: grapevine store messages",
    since: at - dueMs,
  };
}

function failing(type: string, all: readonly Host[]): Found {
  const hosts = all.filter(({ failedMessages }) => failedMessages > 0);
  if (hosts.length === 0) return undefined;
  const count = hosts.reduce((sum, { failedMessages }) => sum + failedMessages, 0);
  return {
    rule: "failing_messages",
    level: "warning",
    title: `Messages for actor ${type} fail`,
    brief: "messages fail",
    reason: `Their methods failed ${plural(count, "time")} in the last half minute. They are tried again, and parked in the end.`,
    remedy: "For their errors: grapevine store messages",
    since: Math.min(...hosts.map(({ failingSince }) => failingSince)),
  };
}
