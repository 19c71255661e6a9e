/** The retry budget of an agent with several threads. */
import { expect, it } from "vitest";
import { createSharedMemory, MemoryNumbers } from "../../agent/threads/shared-memory.ts";
import { SeededRandom } from "../../core/random.ts";
import type { Retries } from "../../core/router/policy.ts";
import type { Millis, ServiceKey } from "../../core/types.ts";
import { createRoutingPolicies } from "../../policies/routing.ts";

const at = (ms: number) => ms as Millis;

function startThreads() {
  const memory = createSharedMemory();
  return (thread: number, service = "default/web"): Retries =>
    createRoutingPolicies(new SeededRandom(1), new MemoryNumbers(memory, thread)).createService(
      service as ServiceKey,
    ).retries;
}

/** Takes from the budget in turns until it is spent, and returns how often each has succeeded. */
function spend(threads: readonly Retries[], now: Millis): number[] {
  const taken = threads.map(() => 0);
  for (let round = 0; round < 1_000; round += 1) {
    for (const [place, retries] of threads.entries()) {
      if (retries.takeHedge(now)) taken[place] = (taken[place] ?? 0) + 1;
    }
  }
  return taken;
}

it("the threads share the floor of a service, which returns with time", () => {
  const retriesOf = startThreads();
  const threads = [1, 2, 3, 4].map((thread) => retriesOf(thread));
  expect(spend(threads, at(500))).toEqual([25, 25, 25, 25]);
  expect(spend([retriesOf(1, "default/other")], at(500))).toEqual([100]);
  expect(threads.map((retries) => retries.tokens(at(10_900)))).toEqual([0, 0, 0, 0]);
  expect(spend(threads.slice(3), at(11_000))).toEqual([100]);
});

it("a thread spends what its own requests have earned before it uses the floor", () => {
  const retriesOf = startThreads();
  const [busy, quiet] = [retriesOf(1), retriesOf(2)];
  for (let request = 0; request < 1_000; request += 1) busy.deposit(at(0));
  for (let retry = 0; retry < 230; retry += 1) busy.takeHedge(at(0));
  expect(spend([quiet], at(0))).toEqual([70]);
  expect(spend([busy], at(0))).toEqual([0]);
});
