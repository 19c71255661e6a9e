/** How many data threads an agent starts. */

import { availableParallelism, totalmem } from "node:os";
import { canDuplicateDescriptors } from "../../transport/duplicate-descriptor.ts";
import { inheritedProxy, unsharable } from "../systemd.ts";
import { CAN_SHARE_PORTS } from "./reserved-port.ts";

/** Up to this many, the main thread serves requests by default: applications need the other processors. */
const FEW_PROCESSORS = 2;
const PROCESSORS_PER_THREAD = 4;
/** A container often has a memory limit but sees all processors of its host. */
const MEMORY_PER_THREAD_BYTES = 256 * 1024 * 1024;
/** Each costs memory and a link to every peer that it calls, and the main thread handles the records of all. */
const AUTO_THREADS_MAX = 4;

export interface Host {
  readonly processors: number;
  readonly memoryBytes: number;
  /** systemd has opened the proxy's socket, and threads cannot share it without the package koffi. */
  readonly isUnsharable: boolean;
}

/** Both numbers respect the limits of the process's control group. */
export function thisHost(): Host {
  return {
    processors: availableParallelism(),
    memoryBytes: Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY),
    isUnsharable:
      inheritedProxy(process.env, process.pid) !== undefined && !canDuplicateDescriptors(),
  };
}

/** Throws if threads are requested although they cannot share the proxy's socket. */
export function countThreads(choice: number | "auto", host: Host): number {
  const { processors, memoryBytes, isUnsharable } = host;
  if (choice !== "auto") {
    if (choice > 0 && isUnsharable) throw unsharable();
    return choice;
  }
  if (!CAN_SHARE_PORTS || processors <= FEW_PROCESSORS || isUnsharable) return 0;
  const affordable = Math.min(
    processors / PROCESSORS_PER_THREAD,
    memoryBytes / MEMORY_PER_THREAD_BYTES,
    AUTO_THREADS_MAX,
  );
  return Math.max(1, Math.floor(affordable));
}
