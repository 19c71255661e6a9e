/** The limit of file descriptors, which Node does not reveal. Linux only. */
import { readFileSync } from "node:fs";
import type { Socket } from "node:net";
import { orUndefined } from "../core/errors.ts";

/** Descriptors that clients cannot take, so that the agent can still accept, and then close, their connections. */
const RESERVED = 32;
const RESERVED_SHARE = 1 / 16;

let limit: number | undefined;

/** Undefined if the system does not say. */
export function descriptorsMax(): number | undefined {
  limit ??= readLimit();
  return limit > 0 ? limit : undefined;
}

/**
 * Whether an accepted connection has got one of the last descriptors: the system assigns the lowest one that is free.
 * Without any, threads that listen on the same port would be told again and again that a connection is waiting.
 */
export function isLastResort(socket: Socket | { readonly descriptor: number }): boolean {
  const max = descriptorsMax();
  const { _handle: handle } = socket as unknown as { readonly _handle?: { readonly fd?: number } };
  const descriptor = "descriptor" in socket ? socket.descriptor : handle?.fd;
  if (max === undefined || descriptor === undefined) return false;
  return descriptor >= max - Math.min(RESERVED, Math.floor(max * RESERVED_SHARE));
}

function readLimit(): number {
  const limits = orUndefined(() => readFileSync("/proc/self/limits", "utf8")) ?? "";
  return Number(/^Max open files\s+(\d+)/m.exec(limits)?.[1] ?? 0);
}
