/** Waits for conditions in real time. The limits only end a test that has failed; they assert nothing about speed. */
import { setTimeout as sleep } from "node:timers/promises";

/** Asks until the answer is right. The error shows the last one. */
export async function eventually<Value>(
  what: string,
  withinMs: number,
  ask: () => Promise<Value> | Value,
  isRight: (value: Value) => boolean,
  pauseMs = 20,
): Promise<{ value: Value; afterMs: number }> {
  const startedAt = performance.now();
  for (;;) {
    const value = await ask();
    const afterMs = performance.now() - startedAt;
    if (isRight(value)) return { value, afterMs };
    if (afterMs > withinMs) {
      const seen = typeof value === "string" ? `\n${value}` : ` ${JSON.stringify(value)}`;
      throw new Error(`${what}: not within ${withinMs} ms; last seen${seen}`);
    }
    await sleep(pauseMs);
  }
}

/** Repeats `attempt` until it neither throws nor returns false. Throws what it has thrown last. */
export async function until<Result>(
  attempt: () => Promise<Result> | Result,
  withinMs = 20_000,
  pauseMs = 5,
): Promise<Result> {
  let failure: unknown;
  const ask = async () => {
    failure = undefined;
    try {
      return await attempt();
    } catch (error) {
      failure = error;
      return false;
    }
  };
  const holds = eventually(`${attempt}`, withinMs, ask, (result) => result !== false, pauseMs);
  const { value } = await holds.catch((timeout: unknown) => Promise.reject(failure ?? timeout));
  return value as Result;
}
