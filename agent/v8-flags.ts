/**
 * How V8 runs an agent.
 *
 * It optimizes a function fully after 3,000 calls, and counts anew whenever the function sees something new.
 * Most agents serve so few requests per second that this takes hours, during which each request costs half as
 * much again. After 300 calls it knows too little: the code stays 3% slower for good.
 *
 * It also allocates objects among the old ones if many of the first that the same code created have lived
 * long. The first requests wait until it is known who has sent them. Later ones would then be old from the
 * start, keep their whole requests in memory, and cost a tenth of the CPU time in garbage collections with
 * pauses of 20 ms.
 */
import { setFlagsFromString } from "node:v8";

export const V8_FLAGS = [
  "--invocation-count-for-turbofan=1000",
  "--no-allocation-site-pretenuring",
];

export function tuneV8(): void {
  for (const flag of V8_FLAGS) setFlagsFromString(flag);
}
