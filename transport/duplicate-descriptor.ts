/** Gives a thread a descriptor of its own for a socket that the whole process has. Node has no dup(). */

import { orUndefined } from "../core/errors.ts";
import { loadKoffi } from "./koffi.ts";

/** Linux only, where the number is the same on all processors. */
const F_DUPFD_CLOEXEC = 1_030;
const FIRST_FREE = 3;

/** False if the package koffi is missing, or on a system other than Linux. */
export function canDuplicateDescriptors(): boolean {
  return orUndefined(() => process.platform === "linux" && loadKoffi() !== undefined) ?? false;
}

/** Closing the copy leaves the socket open. Programs that the agent starts do not inherit it. */
export function duplicateDescriptor(descriptor: number): number {
  const { koffi, find } = loadKoffi();
  const copy = find("fcntl", "int", "int", "int", "int")(descriptor, F_DUPFD_CLOEXEC, FIRST_FREE);
  if (copy < 0)
    throw new Error(`cannot duplicate descriptor ${descriptor}: errno ${koffi.errno()}`);
  return copy;
}
