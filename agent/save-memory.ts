/**
 * Keeps the processes of a cluster small. Each goes through all Services now and then, and after the arrival of
 * thousands, V8 and the C library would keep 150 MB that nothing uses.
 */
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { loadKoffi } from "../transport/koffi.ts";

/** By default, a heap grows to four times what is in use before it is collected. */
export const GROWTH_FLAG = "--heap-growing-percent=20";
export const SAVER_FLAG = "memory-saver-mode";
/** V8 looks every eight seconds whether it should shrink its heap. */
const SAVING_MS = 10_000;
const CALM_CPU_SHARE = 0.1;
const CHECK_MS = 2_000;
const MIB = 1024 * 1024;

export function saveMemoryOfAgent(): void {
  setFlagsFromString(GROWTH_FLAG);
  keepTrimming();
  let isDue = false;
  afterGrowth(heapBytes, 24 * MIB, () => {
    isDue = true;
  });
  let used = process.cpuUsage();
  setInterval(() => {
    const { user, system } = process.cpuUsage(used);
    used = process.cpuUsage();
    if (!isDue || (user + system) / 1_000 > CALM_CPU_SHARE * SAVING_MS) return;
    isDue = false;
    // V8 then compacts its heap in small steps. If the mode stayed on, it would do so at every change.
    setFlagsFromString(`--${SAVER_FLAG}`);
    setTimeout(() => setFlagsFromString(`--no-${SAVER_FLAG}`), SAVING_MS).unref();
  }, SAVING_MS).unref();
}

/** This collection stops the process for 50 ms, which only one that serves no requests can afford. */
export function saveMemoryOfParent(): void {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as (options: object) => void;
  afterGrowth(heapBytes, 4 * MIB, () =>
    collect({ type: "major", execution: "sync", flavor: "last-resort" }),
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

function heapBytes(): number {
  return getHeapStatistics().total_physical_size;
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
