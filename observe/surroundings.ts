/**
 * The members and services of the mesh at any time in the last ten minutes, as this agent saw them: the
 * current view with all later events undone.
 */
import type { MemberState, NodeId } from "../core/types.ts";
import type { InstanceView, MemberView, MeshView } from "../core/view.ts";
import type { InstanceState, NodeFacts } from "./contract.ts";
import type { ReportedEvent } from "./report.ts";
import type { GoneInstance } from "./roster.ts";

/** An instance with a check fails until its first success. */
const STARTING_MS = 10_000;

export interface KnownNode extends NodeFacts {
  readonly id: NodeId;
  readonly link: string;
  readonly self: boolean;
}

export interface KnownInstance
  extends Pick<
    InstanceView,
    "id" | "zone" | "region" | "version" | "address" | "ports" | "weight"
  > {
  readonly agent: string;
  readonly state: InstanceState;
  readonly conflict: boolean;
  readonly isStarting: boolean;
  /** A DataPolicy keeps requests within regions that its host is not in. */
  readonly isShutOut: boolean;
  /** Its service and id for commands, if a selector has added it to another service. */
  readonly registered?: { readonly service: string; readonly id: string } | undefined;
}

export interface KnownService {
  readonly protocol: string;
  readonly instances: readonly KnownInstance[];
}

export interface Surroundings {
  /** The name of the agent that sees them. */
  readonly self: string;
  readonly nodes: readonly KnownNode[];
  readonly services: ReadonlyMap<string, KnownService>;
}

export interface Moment {
  /** Unix milliseconds; undefined: now. */
  readonly at: number | undefined;
  readonly nowMs: number;
  /** What to add to a moment of the view to get Unix milliseconds. */
  readonly offsetMs: number;
  /** This agent's own events, the oldest first. */
  readonly events: readonly ReportedEvent[];
  /** By default, no member is. */
  readonly isRevoked?: (member: NodeId) => boolean;
  /** By default, no instance is. */
  readonly isShutOut?: ((instance: InstanceView) => boolean) | undefined;
}

export function surroundingsAt(
  view: MeshView,
  gone: Iterable<GoneInstance>,
  moment: Moment,
): Surroundings {
  const nodes = [...view.members.values()].map((member) => nodeAt(member, moment));
  const states = new Map(nodes.map(({ id, state }) => [id, state]));
  const services = new Map<string, { protocol: string; instances: KnownInstance[] }>();
  const add = (instance: InstanceView, absence: GoneInstance | undefined) => {
    const found = instanceAt(instance, absence, states.get(instance.agent), moment);
    if (found === undefined) return;
    const known = services.get(instance.service) ?? { protocol: instance.protocol, instances: [] };
    services.set(instance.service, known);
    known.instances.push(found);
  };
  for (const { key, protocol, instances } of view.services.values()) {
    services.set(key, { protocol, instances: [] });
    for (const instance of instances) add(instance, undefined);
  }
  for (const absence of gone) add(absence.instance, absence);
  for (const { instances } of services.values()) {
    instances.sort((one, other) => (one.id < other.id ? -1 : 1));
  }
  return { self: nodes.find(({ self }) => self)?.name ?? "", nodes, services };
}

export function nameOfMember({ name, id }: Pick<MemberView, "name" | "id">): string {
  return name === "" ? id : name;
}

function nodeAt(member: MemberView, moment: Moment): KnownNode {
  const name = nameOfMember(member);
  const { at, nowMs, events, isRevoked } = moment;
  const past = at === undefined ? undefined : memberStateAt(events, name, at);
  const isRefused = !member.self && member.state !== "left" && isRevoked?.(member.id) === true;
  const revokedAt = isRefused
    ? events.findLast(({ type, subject }) => type === "member.revoked" && subject === name)?.at
    : undefined;
  const revoked = isRefused && (revokedAt ?? 0) <= (at ?? nowMs);
  return {
    id: member.id,
    name,
    zone: member.zone,
    version: member.version,
    bind: member.bind,
    link: member.link,
    state: revoked ? "dead" : (past?.state ?? member.state),
    revoked,
    leaving: member.leaving,
    maintenance: member.maintenance !== undefined,
    self: member.self,
    since: (revoked ? revokedAt : past?.since) ?? member.since + moment.offsetMs,
    startedAt: member.epoch,
  };
}

/** Undefined if it did not exist then. */
function instanceAt(
  instance: InstanceView,
  absence: GoneInstance | undefined,
  nodeState: MemberState | undefined,
  { at, nowMs, offsetMs, events, isShutOut }: Moment,
): KnownInstance | undefined {
  const startedAt = instance.since + offsetMs;
  if (at !== undefined && startedAt > at) return undefined;
  const isGone = absence !== undefined && absence.goneAt <= (at ?? nowMs);
  if (isGone && !(absence.isWithNode && nodeState === "dead")) return undefined;
  const health = at === undefined ? undefined : healthAt(events, instance, at);
  const state = nodeState === "dead" ? "unreachable" : (health ?? instance.health);
  return {
    id: instance.id,
    agent: instance.agentName === "" ? instance.agent : instance.agentName,
    zone: instance.zone,
    region: instance.region,
    version: instance.version,
    address: instance.address,
    ports: instance.ports,
    weight: instance.weight,
    state,
    conflict: instance.conflict,
    registered: instance.registered,
    isStarting: (at ?? nowMs) - startedAt < STARTING_MS,
    isShutOut: isShutOut?.(instance) === true,
  };
}

const MEMBER_STATES: Readonly<Record<string, MemberState>> = {
  "member.joined": "alive",
  "member.alive": "alive",
  "member.suspect": "suspect",
  "member.dead": "dead",
  "member.left": "left",
  // The name is that of its successor from then on.
  "member.replaced": "alive",
};
/** In which state a member was that changed to the given one. */
const FORMER_STATES: Readonly<Record<MemberState, MemberState>> = {
  alive: "suspect",
  suspect: "alive",
  dead: "suspect",
  left: "alive",
};

/** Undefined if there was no later event, so that the state was the same as now. */
function memberStateAt(
  events: readonly ReportedEvent[],
  name: string,
  at: number,
): { readonly state: MemberState; readonly since: number | undefined } | undefined {
  const own = events.filter(({ type, subject }) => subject === name && type in MEMBER_STATES);
  const last = own.findLast((event) => event.at <= at);
  if (last !== undefined) {
    return { state: MEMBER_STATES[last.type] as MemberState, since: last.at };
  }
  const next = own[0];
  if (next === undefined) return undefined;
  return { state: FORMER_STATES[MEMBER_STATES[next.type] as MemberState], since: undefined };
}

const HEALTH: Readonly<Record<string, InstanceState>> = {
  "instance.passing": "passing",
  "instance.failing": "failing",
  "instance.maintenance": "maintenance",
};

function healthAt(
  events: readonly ReportedEvent[],
  { id, service }: InstanceView,
  at: number,
): InstanceState | undefined {
  const own = events.filter(
    (event) => event.subject === id && event.service === service && event.type in HEALTH,
  );
  const last = own.findLast((event) => event.at <= at);
  if (last !== undefined) return HEALTH[last.type];
  if (own[0] === undefined) return undefined;
  return own[0].type === "instance.passing" ? "failing" : "passing";
}
