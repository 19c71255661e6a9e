/** The caller's end of a stream that an actor has returned (core/actors/streams.ts). */
import { type CallTarget, PULL_MARK } from "../../core/actors/call.ts";
import type { ActorCaller } from "../../core/actors/idempotent-call.ts";
import { PromiseCall } from "../../core/actors/promise-call.ts";
import { PULL_TIMEOUT_MS } from "../../core/actors/streams.ts";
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
  let isDone = false;
  try {
    while (!isDone) {
      const items = await pull(origin, method, [id, false]);
      isDone = !Array.isArray(items);
      for (const item of isDone ? [] : (items as unknown[])) {
        if (origin.signal?.aborted) throw new GrapevineError("canceled", ABORTED);
        const value = item instanceof Uint8Array ? decodeValue(item) : UNDECODABLE;
        if (value !== UNDECODABLE) yield value;
        else throw new GrapevineError("upstream_invalid", `an item of ${method} cannot be decoded`);
      }
    }
  } finally {
    // If this is lost, the host closes the stream when its lease ends.
    if (!isDone) pull({ ...origin, signal: undefined }, method, [id, true]).catch(() => undefined);
  }
}

async function pull(
  { caller, target, signal }: StreamOrigin,
  method: string,
  args: readonly unknown[],
): Promise<unknown> {
  const { promise, resolve, reject } = Promise.withResolvers<unknown>();
  const now = caller.now();
  const call = new PromiseCall(target, method, args, false, now + PULL_TIMEOUT_MS, resolve, reject);
  call.startedAt = now;
  call.idempotencyKey = PULL_MARK;
  const abort = () => call.giveUp(ABORTED);
  signal?.addEventListener("abort", abort);
  if (signal?.aborted) abort();
  else caller.start(call);
  try {
    return await promise;
  } finally {
    signal?.removeEventListener("abort", abort);
  }
}
