/** Samples what another process allocates, through its inspector. */
import { once } from "node:events";
import type { HeapProfiler } from "node:inspector";
import { WebSocket } from "ws";

/** Makes a process open its inspector and print the address. */
export const INSPECTED = { NODE_OPTIONS: "--inspect=127.0.0.1:0" };

const SAMPLE_BYTES = 4_096;

export class HeapSampler implements Disposable {
  readonly #socket: WebSocket;

  private constructor(socket: WebSocket) {
    this.#socket = socket;
  }

  /** `log`: the standard error of a process that was started with INSPECTED. */
  static async attach(log: string): Promise<HeapSampler> {
    const address = /ws:\/\/\S+/.exec(log)?.[0];
    if (address === undefined) throw new Error(`the process has opened no inspector:\n${log}`);
    const socket = new WebSocket(address);
    await once(socket, "open");
    return new HeapSampler(socket);
  }

  async start(): Promise<void> {
    await this.#call("HeapProfiler.startSampling", {
      samplingInterval: SAMPLE_BYTES,
      includeObjectsCollectedByMajorGC: true,
      includeObjectsCollectedByMinorGC: true,
    });
  }

  /** Returns the bytes allocated since `start` by each function, including those that are inlined into it. */
  async stop(): Promise<Map<string, number>> {
    const { profile } = await this.#call<HeapProfiler.StopSamplingReturnType>(
      "HeapProfiler.stopSampling",
    );
    const bytes = new Map<string, number>();
    const add = (node: HeapProfiler.SamplingHeapProfileNode, caller: string) => {
      const { functionName, lineNumber } = node.callFrame;
      const place = `${caller} > ${functionName}:${lineNumber + 1}`;
      bytes.set(place, (bytes.get(place) ?? 0) + node.selfSize);
      for (const child of node.children) add(child, functionName);
    };
    add(profile.head, "");
    return bytes;
  }

  [Symbol.dispose](): void {
    this.#socket.terminate();
  }

  async #call<Result>(method: string, params: object = {}): Promise<Result> {
    this.#socket.send(JSON.stringify({ id: 1, method, params }));
    const [message] = await once(this.#socket, "message");
    const { result, error } = JSON.parse(String(message));
    if (error !== undefined) throw new Error(`${method} has failed: ${error.message}`);
    return result;
  }
}
