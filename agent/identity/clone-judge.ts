/** Decides which of two processes with one key stops: the younger one, so that the older one can work. */

/**
 * Only an agent that finds its key in use this soon after its start can be the clone. It finds out
 * from the directory, which takes about half a minute.
 */
const CLONE_UPTIME_MS = 120_000;
/** An epoch follows the wall clock, which may be wrong. A rival that stays this long was the older one. */
const RIVAL_STOPS_MS = CLONE_UPTIME_MS;

export class CloneJudge {
  readonly #epoch: number;
  /** The uptime at which a rival that seems younger was found. */
  #waitingSinceMs: number | undefined;
  #foreignEpoch = 0;

  /** `epoch`: the one with which this process started. */
  constructor(epoch: number) {
    this.#epoch = epoch;
  }

  /** The directory holds a statement under this key that this process has not made. */
  onForeignStatement(epoch: number): void {
    this.#foreignEpoch = epoch;
  }

  /** Called at each sign of a rival. If that is from the directory, its statements have shown the epoch. */
  mustStop(uptimeMs: number, rivalEpoch = this.#foreignEpoch): boolean {
    const isYoung = uptimeMs <= CLONE_UPTIME_MS;
    if (isYoung && rivalEpoch > this.#epoch) this.#waitingSinceMs ??= uptimeMs;
    if (this.#waitingSinceMs === undefined) return isYoung;
    const waitedMs = uptimeMs - this.#waitingSinceMs;
    return waitedMs > RIVAL_STOPS_MS && waitedMs < 2 * RIVAL_STOPS_MS;
  }
}
