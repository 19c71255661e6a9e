/**
 * Keeps the processes of a cluster small. Each goes through all Services now and then, and after the arrival of
 * thousands, V8 and the C library would keep 150 MB that nothing uses.
 */
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { loadKoffi } from "../transport/koffi.ts";

/** By default, a heap grows to four times what is in use before it is collected. */
export const GROWTH_FLAG = "--heap-growing-percent=20";
const CHECK_MS = 2_000;
const MIB = 1024 * 1024;

export function saveMemoryOfAgent(): void {
  setFlagsFromString(GROWTH_FLAG);
  keepTrimming();
}

/** This collection stops the process for 50 ms, which only one that serves no requests can afford. */
export function saveMemoryOfParent(): void {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as (options: object) => void;
  afterGrowth(
    () => getHeapStatistics().total_physical_size,
    4 * MIB,
    () => collect({ type: "major", execution: "sync", flavor: "last-resort" }),
  );
  keepTrimming();
}

/** On its own, glibc returns only the end of its heap to the system. */
function keepTrimming(): void {
  try {
    const trim = loadKoffi().find("malloc_trim", "int", "size_t");
    afterGrowth(bytesOutsideV8, 2 * MIB, () => trim(0));
  } catch {
    // Koffi is optional, and other C libraries lack the function.
  }
}

/** Calls `shrink` whenever the size exceeds its lowest since the last call by `growthBytes`. */
export function afterGrowth(size: () => number, growthBytes: number, shrink: () => void): void {
  let lowest = size();
  setInterval(() => {
    const current = size();
    lowest = Math.min(lowest, current);
    if (current < lowest + growthBytes) return;
    shrink();
    lowest = size();
  }, CHECK_MS).unref();
}

function bytesOutsideV8(): number {
  try {
    const { rss, heapTotal, external } = process.memoryUsage();
    return rss - heapTotal - external;
  } catch {
    // The process has no file descriptor left.
    return Number.POSITIVE_INFINITY;
  }
}
