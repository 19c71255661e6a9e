/**
 * One registered instance: what was asked for, what the directory publishes of it, and what the
 * data path reads for each request.
 */
import { encode } from "../../core/codec.ts";
import { serviceKey } from "../../core/names.ts";
import type { InstanceHealth, Millis, ServiceKey } from "../../core/types.ts";
import type { LocalInstance } from "../../core/view.ts";
import type { InstanceEntry } from "../../membership/directory/document.ts";
import { shardOf } from "../../membership/directory/document-codec.ts";
import type { Occupant } from "./capacity.ts";
import type { CheckStatus } from "./checks/check-state.ts";
import type { CheckSpec, RegisteredPort, Registration } from "./registration.ts";
import { describeAddress } from "./registration.ts";

/** "platform": a container or a pod. */
export type Origin = "api" | "config" | "platform";

export interface RegisteredInstance {
  readonly namespace: string;
  readonly name: string;
  readonly id: string;
  readonly service: ServiceKey;
  /** The published entry. */
  readonly entry: InstanceEntry;
  readonly ports: readonly RegisteredPort[];
  readonly check: CheckSpec | undefined;
  readonly leaseMs: number | undefined;
  readonly origin: Origin;
  readonly health: InstanceHealth;
  /** The latest result of the check; undefined without a check. */
  readonly checkStatus: CheckStatus | undefined;
  /** When it was first registered, since the agent started. */
  readonly since: Millis;
}

/** The data path's view of an instance; the same object until the registration changes. */
export type ServedInstance = LocalInstance;

export interface Row extends Occupant {
  /** "namespace/name/id". */
  readonly key: string;
  readonly id: string;
  readonly registration: Registration;
  readonly origin: Origin;
  readonly since: Millis;
  readonly served: ServedInstance;
}

export function createRow(
  registration: Registration,
  id: string,
  origin: Origin,
  since: Millis,
): Row {
  const { namespace, name, protocol, version, weight, tags, ports } = registration;
  const entry: InstanceEntry = {
    namespace,
    name,
    id,
    protocol,
    ports: ports.map((port) => port.servicePort),
    address: describeAddress(ports),
    version,
    weight,
    tags,
    ...(registration.check === undefined ? {} : { hasCheck: true }),
  };
  const key = keyOf(registration, id);
  const entryBytes = encode(entry).length;
  const served = { service: serviceKey(namespace, name), id, protocol, ports: entry.ports };
  return { key, id, registration, entry, entryBytes, shard: shardOf(entry), origin, since, served };
}

/** `checkStatus` is undefined for an instance without a check. */
export function describeRow(row: Row, checkStatus: CheckStatus | undefined): RegisteredInstance {
  const { id, entry, origin, since } = row;
  const { namespace, name, ports, check, leaseMs } = row.registration;
  return {
    namespace,
    name,
    id,
    service: row.served.service,
    entry,
    ports,
    check,
    leaseMs,
    origin,
    health: checkStatus?.health ?? "passing",
    checkStatus,
    since,
  };
}

export function keyOf(registration: Registration, id: string): string {
  return `${registration.namespace}/${registration.name}/${id}`;
}

export function isSameRow(left: Row, right: Row): boolean {
  return left.origin === right.origin && sameData(left.registration, right.registration);
}

export function hasSameCheck(left: Row, right: Row): boolean {
  return (
    sameData(left.registration.check, right.registration.check) &&
    sameData(left.registration.ports[0], right.registration.ports[0]) &&
    left.registration.protocol === right.registration.protocol
  );
}

/** Works because parsed registrations always have their fields in the same order. */
function sameData(left: unknown, right: unknown): boolean {
  return JSON.stringify(left) === JSON.stringify(right);
}
