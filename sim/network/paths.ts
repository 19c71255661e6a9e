/**
 * The paths between machines: how long a packet takes, and which faults are active on the path.
 * Paths are directed, so that a fault may affect a single direction. Faults can overlap; each ends
 * independently.
 */
import { drawFloat, streamKey } from "../engine/draws.ts";
import { drawJitter, type LatencyModel } from "./latency.ts";

/** A healthy path. One-way times in microseconds. */
export interface PathShape {
  readonly baseUs: number;
  /** Mean of the additional random delay. */
  readonly jitterUs: number;
  /** The distribution of that delay; "exponential" if absent. */
  readonly jitter?: LatencyModel;
  /** Probability that one packet is lost. */
  readonly loss: number;
  /** 0 if unlimited. */
  readonly bytesPerSecond: number;
}

export interface NetworkShape {
  readonly sameZone: PathShape;
  readonly otherZone: PathShape;
  /** One-way delays from zone to zone, which replace the base delay of otherZone. */
  readonly zoneDelayUs?: readonly (readonly number[])[];
  /** Time without an acknowledgement after which the kernel gives up a connection. */
  readonly giveUpMs: number;
  /** Additional faults of the epidemic broadcast: loss, duplication and delay of messages. */
  readonly gossipLoss: number;
  readonly gossipDuplicates: number;
  readonly gossipLateMs: number;
}

/** A fault on every path from a machine of one set to a machine of another. */
export interface PathFault {
  readonly from: ReadonlySet<number>;
  readonly to: ReadonlySet<number>;
  /** "cut" loses packets, "clog" delays them until the fault ends. */
  readonly block: "cut" | "clog" | undefined;
  readonly loss: number;
  readonly delayUs: number;
  readonly jitterUs: number;
  /** 0 if unlimited. */
  readonly bytesPerSecond: number;
  /** Share of the broadcast's messages that are duplicated. */
  readonly duplicates?: number;
}

/** A path with all faults on it. */
interface Conditions extends Omit<PathShape, "baseUs" | "jitter"> {
  readonly block: PathFault["block"];
  readonly delayUs: number;
  readonly jitter: LatencyModel | undefined;
  /** The share of the broadcast's messages that are duplicated. */
  readonly duplicates: number;
}

/** The queue of a router in front of a slow path; packets beyond it are lost. */
const QUEUE_BYTES = 256 * 1024;
/** Faster paths never build up a queue. */
const QUEUED_BELOW = 2_000_000;
const PAIR = 65_536;

/** The first retransmission timeout; it doubles each time. */
const RESEND_US = 200_000;
const RESEND_US_MAX = 120_000_000;
const RESENDS_MAX = 24;

export class Paths {
  readonly #seed: number;
  readonly #shape: NetworkShape;
  readonly #zoneOf: (host: number) => number;
  readonly #time: { readonly now: number };
  readonly #faults: PathFault[] = [];
  /** What the faults amount to, for the paths in use; emptied whenever the faults change. */
  readonly #conditions = new Map<number, Conditions>();
  /** When each slow path will have transmitted its queue. */
  readonly #busyUntil = new Map<number, number>();
  /** Number of packets dropped because of a full queue. */
  overflows = 0;

  constructor(
    seed: number,
    shape: NetworkShape,
    zoneOf: (host: number) => number,
    time: { readonly now: number },
  ) {
    this.#seed = seed;
    this.#shape = shape;
    this.#zoneOf = zoneOf;
    this.#time = time;
  }

  get shape(): NetworkShape {
    return this.#shape;
  }

  /** The key for the draws of one stream of packets. */
  keyOf(from: number, to: number, ordinal: number): number {
    return streamKey(this.#seed, from, to, ordinal);
  }

  add(fault: PathFault): void {
    this.#faults.push(fault);
    this.#conditions.clear();
  }

  remove(fault: PathFault): void {
    const at = this.#faults.indexOf(fault);
    if (at < 0) return;
    this.#faults.splice(at, 1);
    this.#conditions.clear();
  }

  blocked(from: number, to: number): "cut" | "clog" | undefined {
    return this.#faults.length === 0 ? undefined : this.#conditionsOf(from, to).block;
  }

  /** Transit time of one packet of a stream in microseconds, including retransmissions. */
  transitUs(from: number, to: number, bytes: number, key: number, counter: number): number {
    const { delayUs, jitterUs, jitter, bytesPerSecond, loss } = this.#conditionsOf(from, to);
    let delay = delayUs;
    if (jitterUs > 0) delay += drawJitter(jitter, key, counter * 4, jitterUs);
    let lost = 0;
    if (bytesPerSecond > 0) {
      const queued = this.#queueUs(from, to, bytes, bytesPerSecond);
      delay += queued.us;
      lost = queued.isLost ? RESEND_US : 0;
    }
    return delay + lost + this.#resendUs(loss, delay, key, counter);
  }

  /** The probability that a broadcast message on this path is duplicated. */
  duplicatesOf(from: number, to: number): number {
    return this.#conditionsOf(from, to).duplicates;
  }

  /** The probability that a single packet is lost. */
  lossOf(from: number, to: number): number {
    return this.#conditionsOf(from, to).loss;
  }

  #conditionsOf(from: number, to: number): Conditions {
    // Without faults, all paths between two zones are alike.
    const isCalm = this.#faults.length === 0;
    const pair = isCalm ? this.#zoneOf(from) * PAIR + this.#zoneOf(to) : from * PAIR + to;
    let conditions = this.#conditions.get(pair);
    if (conditions === undefined) {
      conditions = this.#sumUp(from, to);
      this.#conditions.set(pair, conditions);
    }
    return conditions;
  }

  #sumUp(from: number, to: number): Conditions {
    const path = this.#pathOf(from, to);
    let block: PathFault["block"];
    let delayUs = this.#baseUs(path, from, to);
    let { jitterUs, bytesPerSecond } = path;
    let passes = 1 - path.loss;
    let once = 1 - this.#shape.gossipDuplicates;
    for (const fault of this.#faults) {
      if (!fault.from.has(from) || !fault.to.has(to)) continue;
      if (block !== "cut") block = fault.block ?? block;
      delayUs += fault.delayUs;
      jitterUs += fault.jitterUs;
      bytesPerSecond = lower(bytesPerSecond, fault.bytesPerSecond);
      passes *= 1 - fault.loss;
      once *= 1 - (fault.duplicates ?? 0);
    }
    const { jitter } = path;
    const [loss, duplicates] = [1 - passes, 1 - once];
    return { block, delayUs, jitterUs, jitter, bytesPerSecond, loss, duplicates };
  }

  #resendUs(loss: number, oneWayUs: number, key: number, counter: number): number {
    if (loss <= 0) return 0;
    let waited = 0;
    let pause = RESEND_US + 2 * oneWayUs;
    const losses = drawLosses(loss, key, counter);
    for (let resend = 0; resend < losses; resend += 1) {
      waited += pause;
      pause = Math.min(pause * 2, RESEND_US_MAX);
    }
    return waited;
  }

  /** The transmission time, including the queue. */
  #queueUs(from: number, to: number, bytes: number, bytesPerSecond: number) {
    const wireUs = Math.ceil((bytes * 1_000_000) / bytesPerSecond);
    if (bytesPerSecond >= QUEUED_BELOW) return { us: wireUs, isLost: false };
    const { now } = this.#time;
    const pair = from * PAIR + to;
    const busyUntil = Math.max(now, this.#busyUntil.get(pair) ?? 0);
    const isLost = ((busyUntil - now) * bytesPerSecond) / 1_000_000 > QUEUE_BYTES;
    if (isLost) this.overflows += 1;
    else this.#busyUntil.set(pair, busyUntil + wireUs);
    return { us: busyUntil - now + wireUs, isLost };
  }

  #baseUs({ baseUs }: PathShape, from: number, to: number): number {
    const { zoneDelayUs } = this.#shape;
    if (zoneDelayUs === undefined) return baseUs;
    const here = this.#zoneOf(from);
    const there = this.#zoneOf(to);
    return here === there ? baseUs : (zoneDelayUs[here]?.[there] ?? baseUs);
  }

  #pathOf(from: number, to: number): PathShape {
    const isNear = this.#zoneOf(from) === this.#zoneOf(to);
    return isNear ? this.#shape.sameZone : this.#shape.otherZone;
  }
}

/**
 * When data that has been held up since `since` is next retransmitted, given that the path opened
 * at `now`.
 */
export function nextResendUs(since: number, now: number): number {
  let at = since;
  let pause = RESEND_US;
  while (at <= now) {
    at += pause;
    pause = Math.min(pause * 2, RESEND_US_MAX);
  }
  return at;
}

/** How many times in a row a packet is lost. */
function drawLosses(loss: number, key: number, counter: number): number {
  let losses = 0;
  while (losses < RESENDS_MAX && drawFloat(key, counter * 4 + 1 + losses * 0x1000_0000) < loss) {
    losses += 1;
  }
  return losses;
}

function lower(one: number, other: number): number {
  if (one === 0) return other;
  return other === 0 ? one : Math.min(one, other);
}
