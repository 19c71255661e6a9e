import type { Millis, NodeId } from "../../core/types.ts";
import type { Shared } from "./parts.ts";

/** Observers send a probe in each interval. */
const HEARD_INTERVALS = 2;
/** Fewer consecutive answers may be luck on a network that loses most packets. */
export const WITNESS_ANSWERS_MIN = 3;
/** Accusations from the other side still arrive for a while after a partition has ended. */
const VALID_INTERVALS = 5;

export type WitnessParts = Pick<Shared, "config" | "random" | "peers">;

interface Probe {
  readonly peer: NodeId;
  readonly seq: number;
  readonly sentAt: Millis;
  isPrompt: boolean;
}

export class Witness {
  readonly #parts: WitnessParts;
  #probe: Probe | undefined;
  #answers = 0;
  #answeredAt = Number.NEGATIVE_INFINITY;
  #dueAt: Millis | undefined;

  constructor(parts: WitnessParts) {
    this.#parts = parts;
  }

  /** Its probes keep their interval, however much local health stretches the others. */
  get dueAt(): Millis | undefined {
    return this.#dueAt;
  }

  /** Whether one peer has answered so many probes in a row promptly, until a moment ago. */
  vouches(answers: number, now: Millis): boolean {
    const isFresh = now - this.#answeredAt <= VALID_INTERVALS * this.#parts.config.probeIntervalMs;
    return isFresh && this.#answers >= answers;
  }

  /** Called after each round of the subjects. */
  setNeeded(isNeeded: boolean, now: Millis): void {
    this.#dueAt = isNeeded ? (this.#dueAt ?? now) : undefined;
  }

  onStall(): void {
    this.#probe = undefined;
    this.#answers = 0;
  }

  /** Once it is due: returns the peer to ping with `seq`, which is the same one while it answers. */
  next(seq: number, now: Millis): NodeId | undefined {
    const { config, random, peers } = this.#parts;
    this.#dueAt = (now + config.probeIntervalMs) as Millis;
    let peer = this.#probe?.isPrompt === true ? this.#probe.peer : undefined;
    if (peer === undefined) {
      const heardSince = now - HEARD_INTERVALS * config.probeIntervalMs;
      this.#answers = 0;
      peer = peers.draw(1, random, ({ heardAt }) => heardAt >= heardSince)[0]?.id;
    }
    this.#probe = peer === undefined ? undefined : { peer, seq, sentAt: now, isPrompt: false };
    return peer;
  }

  onAck(from: NodeId, seq: number, now: Millis): void {
    const probe = this.#probe;
    if (probe?.seq !== seq || probe.peer !== from || probe.isPrompt) return;
    if (now - probe.sentAt > this.#parts.config.probeTimeoutMs) return;
    probe.isPrompt = true;
    this.#answers += 1;
    this.#answeredAt = now;
  }
}
