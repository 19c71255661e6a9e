/**
 * The JSON of the local API, on which scripts rely. Each function builds one documented shape; ages
 * are in milliseconds.
 */

import { actorTypeOf } from "../../core/actors/definition.ts";
import type { BreakerState } from "../../core/router/policy.ts";
import type { Clock } from "../../core/seams.ts";
import type { Millis, NodeId, ServiceKey } from "../../core/types.ts";
import type { InstanceView, MemberView, MeshView, ServiceView } from "../../core/view.ts";
import { portsOf, protocolAt } from "../../core/view.ts";
import { Standings } from "../../observe/standing.ts";
import { describeTarget } from "../registrations/registration.ts";
import type { Registrations } from "../registrations/registrations.ts";
import type { RegisteredInstance } from "../registrations/row.ts";

/** Present during maintenance. */
interface MaintenanceShape {
  readonly maintenance?: { readonly reason: string };
}

export type MemberShape = Omit<MemberView, "state" | "since" | "maintenance"> &
  MaintenanceShape & {
    readonly status: MemberView["state"];
    /** How long it has been in this state. */
    readonly sinceMs: number;
    /** Its certificate has expired: other members refuse it until it is renewed. */
    readonly expired: boolean;
    /** Its certificate was revoked: other members refuse it for good. */
    readonly revoked: boolean;
    /** It is gone, and a member with another id has started under its name. */
    readonly replaced: boolean;
    /** ISO 8601; null if this agent does not have the certificate. */
    readonly certificateExpiresAt: string | null;
  };

export interface CheckShape {
  readonly type: string;
  readonly message: string;
  /** Time since the latest result; null before the first. */
  readonly checkedAgoMs: number | null;
}

type Offered = "id" | "address" | "version" | "weight" | "tags" | "health";

export interface InstanceShape
  extends MaintenanceShape,
    Pick<InstanceView, Offered | "zone" | "conflict"> {
  /** The service that registered it, if a selector has added it to this one. */
  readonly registeredAs?: ServiceKey;
  readonly agent: string;
  readonly ageMs: number;
  readonly breaker: BreakerState;
  /** Present on local instances that have a check. */
  readonly check?: CheckShape;
}

export interface ServiceShape {
  readonly namespace: string;
  readonly name: string;
  readonly protocol: ServiceView["protocol"];
  readonly ports: readonly number[];
  /** One for each of `ports`; present only if they differ. */
  readonly protocols?: readonly ServiceView["protocol"][];
  /** Its address on this host; null with `--vip off`. */
  readonly virtualAddress: string | null;
  readonly instances: readonly InstanceShape[];
}

export interface LocalInstanceShape extends Pick<InstanceView, Offered | "protocol"> {
  readonly namespace: string;
  readonly name: string;
  readonly ports: readonly { readonly servicePort: number; readonly address: string }[];
  readonly origin: "api" | "config" | "platform";
  readonly ageMs: number;
  readonly leaseMs?: number;
  readonly check?: CheckShape;
}

export interface MemberSources {
  readonly clock: Pick<Clock, "now" | "wall">;
  readonly view: () => MeshView;
  /** Undefined if this agent does not have the member's certificate. */
  readonly certificateOf: (member: NodeId) => { readonly notAfter: number } | undefined;
  readonly isRevoked: (member: NodeId) => boolean;
}

export interface ServiceSources {
  readonly clock: Pick<Clock, "now">;
  readonly view: () => MeshView;
  readonly registrations: Pick<Registrations, "get">;
  readonly breakerOf: (instance: InstanceView) => BreakerState;
  readonly virtualAddress: (service: ServiceKey) => string | undefined;
  /** The number of active actors on this host, by type and instance. */
  readonly activations: () => readonly {
    service: ServiceKey;
    instance: string;
    activations: number;
  }[];
}

/** This agent first, then by name and id. */
export function membersShape(sources: MemberSources): MemberShape[] {
  const view = sources.view();
  const standings = new Standings(view, sources.isRevoked);
  return [...view.members.values()]
    .sort(compareMembers)
    .map((member) => memberShape(member, sources, standings));
}

function memberShape(
  member: MemberView,
  sources: MemberSources,
  standings: Standings,
): MemberShape {
  const end = sources.certificateOf(member.id)?.notAfter;
  return {
    name: member.name,
    id: member.id,
    status: member.state,
    leaving: member.leaving,
    self: member.self,
    bind: member.bind,
    link: member.link,
    zone: member.zone,
    region: member.region,
    epoch: member.epoch,
    incarnation: member.incarnation,
    version: member.version,
    sinceMs: elapsed(member.since, sources.clock.now()),
    expired: end !== undefined && end <= sources.clock.wall(),
    revoked: sources.isRevoked(member.id),
    replaced: standings.isReplaced(member.id),
    certificateExpiresAt: end === undefined ? null : new Date(end).toISOString(),
    ...maintenanceShape(member.maintenance),
  };
}

function maintenanceShape(reason: string | undefined): MaintenanceShape {
  return reason === undefined ? {} : { maintenance: { reason } };
}

function compareMembers(left: MemberView, right: MemberView): number {
  if (left.self !== right.self) return left.self ? -1 : 1;
  if (left.name !== right.name) return left.name < right.name ? -1 : 1;
  return left.id < right.id ? -1 : 1;
}

/** By namespace and name, without actor types. */
export function servicesShape(sources: ServiceSources): ServiceShape[] {
  const services = [...sources.view().services.values()].filter(
    ({ protocol }) => protocol !== "actor",
  );
  services.sort((left, right) => (left.key < right.key ? -1 : 1));
  return services.map((service) => serviceShape(service, sources));
}

export function serviceShape(service: ServiceView, sources: ServiceSources): ServiceShape {
  const { namespace, name, protocol, instances } = service;
  const ports = [...portsOf(service)].sort((left, right) => left - right);
  const protocols = ports.map((port) => protocolAt(service, port) ?? protocol);
  return {
    namespace,
    name,
    protocol,
    ports,
    ...(new Set(protocols).size > 1 && { protocols }),
    virtualAddress: sources.virtualAddress(service.key) ?? null,
    instances: instances.map((instance) => instanceShape(instance, sources)),
  };
}

/** An actor type and the processes that host it. */
export interface ActorTypeShape {
  /** "counter", "shop/cart". */
  readonly type: string;
  readonly hosts: readonly {
    readonly instance: string;
    readonly agent: string;
    readonly address: string;
    /**
     * The number of active actors; known only for hosts attached to this agent, otherwise null.
     */
    readonly activations: number | null;
    readonly ageMs: number;
    readonly breaker: BreakerState;
    readonly conflict: boolean;
  }[];
}

/** By type. */
export function actorsShape(sources: ServiceSources): ActorTypeShape[] {
  const now = sources.clock.now();
  const counts = new Map(
    sources.activations().map((each) => [`${each.service}/${each.instance}`, each.activations]),
  );
  const { services, self } = sources.view();
  const types = [...services.values()].filter(({ protocol }) => protocol === "actor");
  types.sort((left, right) => (left.key < right.key ? -1 : 1));
  return types.map(({ key, instances }) => ({
    type: actorTypeOf(key),
    hosts: instances.map((instance) => ({
      instance: instance.id,
      agent: instance.agentName === "" ? instance.agent : instance.agentName,
      address: instance.address,
      activations: instance.agent === self ? (counts.get(`${key}/${instance.id}`) ?? 0) : null,
      ageMs: elapsed(instance.since, now),
      breaker: sources.breakerOf(instance),
      conflict: instance.conflict,
    })),
  }));
}

function instanceShape(instance: InstanceView, sources: ServiceSources): InstanceShape {
  const { id, agent, agentName, service } = instance;
  const now = sources.clock.now();
  const own = instance.registered ?? instance;
  const local =
    agent === sources.view().self ? sources.registrations.get(own.service, own.id) : undefined;
  const check = local === undefined ? undefined : checkShape(local, now);
  return {
    id,
    agent: agentName === "" ? agent : agentName,
    address: instance.address,
    version: instance.version,
    weight: instance.weight,
    tags: instance.tags,
    health: instance.health,
    ageMs: elapsed(instance.since, now),
    breaker: sources.breakerOf(instance),
    zone: instance.zone,
    conflict: instance.conflict,
    ...(own.service === service ? {} : { registeredAs: own.service }),
    ...maintenanceShape(instance.maintenance),
    ...(check === undefined ? {} : { check }),
  };
}

export function localInstanceShape(instance: RegisteredInstance, now: Millis): LocalInstanceShape {
  const { namespace, name, id, entry, ports, health, origin, leaseMs } = instance;
  const check = checkShape(instance, now);
  return {
    namespace,
    name,
    id,
    protocol: entry.protocol,
    address: entry.address,
    ports: ports.map(({ servicePort, target }) => ({
      servicePort,
      address: describeTarget(target),
    })),
    version: entry.version,
    weight: entry.weight,
    tags: entry.tags,
    health,
    origin,
    ageMs: elapsed(instance.since, now),
    ...(leaseMs === undefined ? {} : { leaseMs }),
    ...(check === undefined ? {} : { check }),
  };
}

function checkShape(instance: RegisteredInstance, now: Millis): CheckShape | undefined {
  const { check, checkStatus } = instance;
  if (check === undefined || checkStatus === undefined) return undefined;
  const { message, checked } = checkStatus;
  const checkedAgoMs = checked === undefined ? null : elapsed(checked, now);
  return { type: check.type, message, checkedAgoMs };
}

function elapsed(since: Millis, now: Millis): number {
  return Math.max(0, Math.round(now - since));
}
