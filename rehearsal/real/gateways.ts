/** Moves Gateways to where a real run may listen: each agent's own loopback address, and high ports. */
import { randomInt } from "node:crypto";
import type { PolicyObject } from "../../core/policy.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { inputError } from "../files/mesh-file.ts";
import type { Call } from "../mesh.ts";

/** Lower ports need privileges, and other programs may listen on them at all addresses. */
const PORT_BASE = 20_000;
const PORT_SPAN = 10_007;

const movedPort = (port: number): number => PORT_BASE + (port % PORT_SPAN);

/** Runs that overlap must not meet. */
export function loopbackAddress(): string {
  return `127.${randomInt(100, 255)}.${randomInt(256)}.${randomInt(1, 255)}`;
}

export function withMovedGateways(object: PolicyObject): PolicyObject {
  const { spec } = object;
  if (!isRecord(spec)) return object;
  const { addresses: _, ...rest } = spec;
  for (const field of ["listeners", "parentRefs"]) {
    const entries = spec[field];
    if (!Array.isArray(entries)) continue;
    rest[field] = entries.map((entry: { kind?: string; port?: number }) =>
      entry.port === undefined || entry.kind === "Service"
        ? entry
        : { ...entry, port: movedPort(entry.port) },
    );
  }
  return { ...object, spec: rest };
}

/** The first port of the client's Gateway that takes HTTP, or the one in its host. `objects` are in force. */
export function gatewayPortOf(
  { gateway }: Call,
  objects: readonly PolicyObject[],
  namespace: string,
): number | undefined {
  if (gateway === undefined) return undefined;
  const wanted = Number(gateway.host.split(":")[1] ?? 0);
  const listeners = objects.flatMap(({ kind, metadata, spec }) => {
    const own = metadata as { name: string; namespace?: string };
    const isMeant =
      kind === "Gateway" && `${own.namespace ?? namespace}/${own.name}` === gateway.key;
    return isMeant ? (spec as { listeners: { protocol: string; port: number }[] }).listeners : [];
  });
  const found = listeners.find(
    ({ protocol, port }) => protocol === "HTTP" && [0, port].includes(wanted),
  );
  if (found === undefined)
    throw inputError(`--real needs an HTTP listener in Gateway ${gateway.key} itself`);
  return movedPort(found.port);
}
