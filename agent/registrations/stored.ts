/**
 * A registration as it is stored. A Unix socket that was admitted under `--socket-targets` is stored
 * with that directory, so that its guard against symbolic links survives a change of the settings.
 */
import type { Registration } from "./registration.ts";
import { readRegistration, writeRegistration } from "./schema.ts";

export function writeStored(registration: Registration): Record<string, unknown> {
  const within = guardOf(registration);
  const value = writeRegistration(registration);
  return within === undefined ? value : { ...value, within };
}

/** Undefined if the value is not a registration. */
export function readStored(value: unknown): Registration | undefined {
  if (typeof value !== "object" || value === null) return undefined;
  const { within, ...fields } = value as Record<string, unknown>;
  const read = readRegistration(fields);
  if (!read.ok) return undefined;
  if (within === undefined) return read.registration;
  if (typeof within !== "string") return undefined;
  const ports = read.registration.ports.map(({ servicePort, target }) => ({
    servicePort,
    target: "unix" in target ? { ...target, within } : target,
  }));
  return { ...read.registration, ports };
}

/** The directory that the registration's socket must stay in, if any. */
export function guardOf({ ports }: Registration): string | undefined {
  const target = ports[0]?.target;
  return target !== undefined && "unix" in target ? target.within : undefined;
}
