/** The caller's end of a stream that an actor has returned (core/actors/streams.ts). */
import type { CallTarget } from "../../core/actors/call.ts";
import type { ActorCaller } from "../../core/actors/idempotent-call.ts";
import { StreamCursor } from "../../core/actors/stream-cursor.ts";
import { decodeValue, UNDECODABLE } from "../../core/actors/values.ts";
import { GrapevineError } from "../../core/errors.ts";

export interface StreamOrigin {
  readonly caller: ActorCaller;
  readonly target: CallTarget;
  /** Ends the stream with canceled. */
  readonly signal: AbortSignal | undefined;
}

const ABORTED = "the caller's signal was aborted";

export async function* readStream(
  origin: StreamOrigin,
  method: string,
  id: number,
): AsyncGenerator<unknown, void> {
  const cursor = new StreamCursor(origin.caller, origin.target, method, id);
  let isDone = false;
  try {
    while (!isDone) {
      const items = await pull(cursor, origin.signal);
      isDone = !Array.isArray(items);
      for (const item of isDone ? [] : (items as unknown[])) {
        if (origin.signal?.aborted) throw new GrapevineError("canceled", ABORTED);
        const value = item instanceof Uint8Array ? decodeValue(item) : UNDECODABLE;
        if (value !== UNDECODABLE) yield value;
        else throw new GrapevineError("upstream_invalid", `an item of ${method} cannot be decoded`);
      }
    }
  } finally {
    if (!isDone) cursor.close();
  }
}

async function pull(cursor: StreamCursor, signal: AbortSignal | undefined): Promise<unknown> {
  if (signal?.aborted) throw new GrapevineError("canceled", ABORTED, { executed: "no" });
  const abort = () => cursor.giveUp(ABORTED);
  signal?.addEventListener("abort", abort);
  const items = await new Promise((resolve) => cursor.pull(resolve));
  signal?.removeEventListener("abort", abort);
  if (items instanceof Error) throw items;
  return items;
}
