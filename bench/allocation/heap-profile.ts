/** Samples what the main thread of an agent allocates. */
import type { HeapProfiler } from "node:inspector";
import type { Inspector } from "../../test/integration/inspector.ts";

const SAMPLE_BYTES = 4_096;

export async function startSampling(inspector: Inspector): Promise<void> {
  await inspector.send("HeapProfiler.startSampling", {
    samplingInterval: SAMPLE_BYTES,
    includeObjectsCollectedByMajorGC: true,
    includeObjectsCollectedByMinorGC: true,
  });
}

/** Returns the bytes that each function has allocated, including those that are inlined into it. */
export async function stopSampling(inspector: Inspector): Promise<Map<string, number>> {
  const result = await inspector.send("HeapProfiler.stopSampling");
  const bytes = new Map<string, number>();
  const add = (node: HeapProfiler.SamplingHeapProfileNode, caller: string) => {
    const { functionName, lineNumber } = node.callFrame;
    const place = `${caller} > ${functionName}:${lineNumber + 1}`;
    bytes.set(place, (bytes.get(place) ?? 0) + node.selfSize);
    for (const child of node.children) add(child, functionName);
  };
  add((result as HeapProfiler.StopSamplingReturnType).profile.head, "");
  return bytes;
}
