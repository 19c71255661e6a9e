/**
 * What the real GossipSub class needs from its process: time, randomness, timers, and promises
 * whose callbacks run on their own. The simulator has none of them; lab/ provides them for the
 * duration of one event, on behalf of one simulated process.
 */

/** The sources of time, randomness and timers in a process. */
export interface Environment {
  wallMs(): number;
  /** In [0, 1). */
  random(): number;
  after(ms: number, callback: () => void): { cancel(): void };
}

export interface AsyncRuntime {
  /** Runs `body`, including all microtasks that it causes, in the environment of a process. */
  within(environment: Environment, body: () => void): void;
  later<Value>(): PromiseWithResolvers<Value>;
  sha256(data: Uint8Array): Uint8Array;
}
