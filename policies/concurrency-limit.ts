/**
 * Detects whether an instance is overloaded, and how many concurrent requests it can handle.
 *
 * Rising latency shows that something is slow, but not what. If requests queue up in the instance,
 * admitting fewer makes all of them faster; if it waits for a database, admitting fewer only loses
 * requests. So there is no limit until latency has clearly risen, or clients give up. Then, as an
 * experiment, concurrency is cut, and latency is compared with that from just before:
 *
 * - If it has fallen, there is a queue. The limit is scaled so that latency meets a target (Little's
 *   law), round after round, until no more requests need to be refused.
 * - If not, the time is spent elsewhere. The cut is undone, the current latency becomes the new
 *   baseline, and the delay before the next experiment doubles.
 *
 * A round begins once the requests from before the last change have left. Acting any sooner would
 * answer the same latency several times, and the limit would oscillate.
 *
 * Many healthy services have slow requests, too: reports, long polls, streams that wait for an event.
 * Unlike requests in a queue, these are overtaken by later ones.
 *
 * Failures do not count: they are often fast, and would make the other responses look slow.
 */
import type { Millis } from "../core/types.ts";

/** Without a limit, latency is evaluated over periods of at least this duration and size. */
const PERIOD_MS = 100;
const PERIOD_ANSWERS = 10;
/** Under a limit, it is evaluated over rounds, which must be exact enough to compare two. */
const ROUND_MS_MIN = 20;
const ROUND_ANSWERS = 32;
/** With fewer requests in flight, any queue is too short for an experiment. */
const IN_FLIGHT_MIN = 16;
const LIMIT_MIN = 4;
/** A queue also multiplies the requests in flight, at least by this. Slow endpoints do not. */
const CROWDED_FACTOR = 1.5;
/** Latency is high above this multiple of the baseline, if it is also this much higher. */
const LONG_FACTOR = 2;
const LONG_MS = 300;
/**
 * Demand has grown if it exceeds the usual throughput by this factor. Otherwise a dependency is the
 * likelier cause, and an experiment waits until latency is this multiple of the baseline.
 */
const DEMAND_FACTOR = 1.2;
const VERY_LONG_FACTOR = 7;
/** The number of consecutive periods in which latency must rise, and be high. */
const RISING_PERIODS = 3;
const LONG_PERIODS = 2;
/** A smaller cut than this would have no measurable effect. A few requests need the deepest one. */
const CUT_SHARE = 0.75;
const CUT_SHARE_MIN = 0.6;
const FEW_REQUESTS = 64;
const GROWTH_MAX = 3;
/** Latency is measured with some error, so the limit grows by less than it seems to allow. */
const GROWTH_EXPONENT = 0.75;
/** The delay after an experiment that found no queue. */
const PAUSE_MS = 2_000;
const PAUSE_MS_MAX = 60_000;
/** The target latency under overload: this multiple of the baseline, or this much more. */
const WANTED_FACTOR = 3.5;
const WANTED_MS = 500;
/** Where clients give up sooner, the target is this share of their wait, but still keeps a queue. */
const PATIENCE_SHARE = 0.4;
const WANTED_FACTOR_MIN = 1.5;
const PATIENCE_KEPT_MS = 600_000;
const GIVEN_UP_SHARE_MAX = 0.1;
/** Latency may exceed its target by this factor before the limit is cut; more while no client gives up. */
const TOLERANCE = 1.2;
const PATIENT_TOLERANCE = 1.7;
/** The limit is lifted after this time, and this many latencies and requests, without a refusal. */
const CALM_MS = 2_000;
const CALM_LATENCIES = 10;
const CALM_REQUESTS = 100;

/** How fast the baseline adapts to lower, similar and high latencies, in each period. */
const FOLLOW_LOWER = 0.2;
const FOLLOW_SIMILAR = 0.02;
const FOLLOW_LONG = 0.002;
const USUAL_MS_MIN = 0.01;

/**
 * Once nearly all clients give up, refusing requests loses nothing. Abandoned requests may still be in
 * the queue, which has to drain before any client can be answered in time.
 */
const HOPELESS_SHARE = 0.75;
const DRAINING_SHARE = 0.1;
/** Clients that give up later than this may be long polls, unless responses took nearly as long. */
const POLL_MS_MIN = 5_000;

/**
 * A queue moves on within its latency. If no request could be admitted for twice as long, those in
 * flight are not in a queue, but wait for events, such as long polls.
 */
const STUCK_MS_MIN = 1_000;

/** Latencies of responses, and the waits of clients that gave up. */
class Sample {
  count = 0;
  givenUp = 0;
  #sumMs = 0;
  #givenUpSumMs = 0;

  add(latencyMs: number, isGivenUp: boolean): void {
    this.count += 1;
    this.#sumMs += latencyMs;
    if (!isGivenUp) return;
    this.givenUp += 1;
    this.#givenUpSumMs += latencyMs;
  }

  get meanMs(): number {
    return this.#sumMs / this.count;
  }

  get patienceMs(): number {
    return this.#givenUpSumMs / this.givenUp;
  }

  get givenUpShare(): number {
    return this.givenUp / this.count;
  }

  clear(): void {
    this.count = this.givenUp = this.#sumMs = this.#givenUpSumMs = 0;
  }
}

/** Events per millisecond, of which older ones count less. */
class Rate {
  events = 0;
  spanMs = 0;

  add(events: number, spanMs: number, memoryMs: number): void {
    const kept = Math.exp(-spanMs / memoryMs);
    this.events = this.events * kept + events;
    this.spanMs = this.spanMs * kept + spanMs;
  }

  /** Whether it is above a multiple of another rate by more than chance. */
  exceeds(other: Rate, factor: number): boolean {
    const expected = (other.events / other.spanMs) * this.spanMs;
    return this.events > factor * expected + Math.sqrt(expected);
  }
}

export type LimitState = "free" | "experiment" | "limited";

export class ConcurrencyLimit {
  /** Whether experiments are allowed. Otherwise, suspected overload is only counted. */
  mayCut = true;
  suspicions = 0;
  inFlight = 0;
  state: LimitState = "free";
  limit = Number.POSITIVE_INFINITY;
  /** The baseline latency, and number of requests in flight; 0 at first. */
  #usualMs = 0;
  #usualInFlight = 0;
  readonly #demand = new Rate();
  readonly #usualThroughput = new Rate();
  #begun = 0;
  /** The current period or round, its start, and the latency in the one before. */
  readonly #sample = new Sample();
  #sampleAt = 0;
  #formerMs = 0;
  /** Of the requests that were answered, the one that started last. */
  #newestAt = Number.NEGATIVE_INFINITY;
  #newestMs = 0;
  #rising = 0;
  #long = 0;
  #admittedAt = 0;
  #refusedAt = Number.NEGATIVE_INFINITY;
  #sinceRefusal = 0;
  /** When the limit last changed, and when the requests in flight first matched it. */
  #changedAt = 0;
  #settledAt = 0;
  /** The share that the last change has left, if it was a cut, and the latency to compare with. */
  #cutShare = 1;
  readonly #before = new Sample();
  /** While abandoned requests drain: when to stop waiting for that, and the limit to go on with. */
  #drainUntil = 0;
  #drainedLimit = 0;
  /** How long clients wait before they give up, and when that was last seen. */
  #patienceMs = Number.POSITIVE_INFINITY;
  #patienceAt = 0;
  #pausedUntil = 0;
  #pauseMs = PAUSE_MS;

  /**
   * Whether another request may start. `share`: the part of the limit that its priority may use.
   */
  admits(share: number, now: Millis): boolean {
    const isStuck = now - this.#admittedAt > Math.max(STUCK_MS_MIN, 2 * this.#formerMs);
    if (this.inFlight >= this.limit * share && !isStuck) {
      this.#refusedAt = now;
      this.#sinceRefusal = 0;
      return false;
    }
    if (this.inFlight >= this.limit) this.#lift(now);
    if (this.#refusedAt >= this.#changedAt) this.#settledAt = Math.min(this.#settledAt, now);
    this.#admittedAt = now;
    this.#sinceRefusal += 1;
    return true;
  }

  begin(): void {
    this.inFlight += 1;
    this.#begun += 1;
  }

  /**
   * `latencyMs`: the latency of a successful response, or how long the client waited before it gave
   * up.
   */
  end(latencyMs: number | undefined, isGivenUp: boolean, now: Millis): void {
    // This may be a request that was admitted before counting started.
    this.inFlight = Math.max(0, this.inFlight - 1);
    if (latencyMs === undefined) return;
    const startedAt = now - latencyMs;
    if (isGivenUp) {
      // A client that left early, as after a hedge, or that others have overtaken, shows no queue.
      const isEarly = latencyMs <= this.#usualMs || latencyMs * TOLERANCE < this.#newestMs;
      if (isEarly || now - this.#newestAt < latencyMs / 4) return;
    } else if (startedAt > this.#newestAt) {
      this.#newestAt = startedAt;
      this.#newestMs = latencyMs;
    }
    if (this.state === "free") this.#addToPeriod(latencyMs, isGivenUp, now);
    else if (this.#drainedLimit > 0) this.#drain(latencyMs, isGivenUp, now);
    else this.#addToRound(latencyMs, isGivenUp, now);
  }

  get #wantedMs(): number {
    const usualMs = this.#usualMs;
    const wantedMs = Math.max(WANTED_FACTOR * usualMs, usualMs + WANTED_MS);
    const bearableMs = Math.max(WANTED_FACTOR_MIN * usualMs, PATIENCE_SHARE * this.#patienceMs);
    return Math.min(wantedMs, bearableMs);
  }

  #addToPeriod(latencyMs: number, isGivenUp: boolean, now: Millis): void {
    const sample = this.#sample;
    sample.add(latencyMs, isGivenUp);
    if (sample.count < PERIOD_ANSWERS) return;
    // The first baseline is taken at once, before a queue can form. Nor can losses wait.
    const isUrgent = this.#usualMs === 0 || (this.#isLosingMany() && now > this.#pausedUntil);
    if (!isUrgent && now - this.#sampleAt < PERIOD_MS) return;
    const { meanMs } = sample;
    if (this.#usualMs > 0) {
      const spanMs = now - this.#sampleAt;
      const memoryMs = Math.max(LONG_MS, 4 * this.#usualMs);
      this.#demand.add(this.#begun, spanMs, memoryMs);
      // Rising latency holds responses back, which would make any demand look like more.
      if (meanMs < this.#usualMs * CROWDED_FACTOR || this.#usualThroughput.events === 0) {
        this.#usualThroughput.add(sample.count, spanMs, 10 * memoryMs);
      }
    }
    const isSuspect = this.#watch(meanMs, now);
    this.#formerMs = meanMs;
    if (isSuspect) this.#suspect(now);
    this.#beginSample(now);
  }

  #isLosingMany(): boolean {
    return this.#sample.givenUp >= PERIOD_ANSWERS && this.#sample.givenUpShare > GIVEN_UP_SHARE_MAX;
  }

  /** True if latency rises from period to period, or clients give up, as they do in a queue. */
  #watch(latencyMs: number, now: Millis): boolean {
    const { givenUpShare, patienceMs } = this.#sample;
    const isHopeless = givenUpShare > HOPELESS_SHARE;
    if (this.#usualMs === 0) {
      this.#usualMs = Math.max(isHopeless ? latencyMs / VERY_LONG_FACTOR : latencyMs, USUAL_MS_MIN);
      this.#usualInFlight = this.inFlight;
    }
    const usualMs = this.#usualMs;
    const isHigh = latencyMs > LONG_FACTOR * usualMs;
    // A queue delays all requests. If some are fast, the others take long for another reason.
    const leastMs = now - this.#newestAt;
    const isLong = isHigh && latencyMs > usualMs + LONG_MS && leastMs > Math.max(LONG_MS, usualMs);
    const isLosing =
      (isHopeless || (isHigh && givenUpShare > GIVEN_UP_SHARE_MAX && this.#sample.givenUp > 2)) &&
      (patienceMs < POLL_MS_MIN || this.#newestMs > patienceMs / 3);
    if (latencyMs > this.#formerMs * 1.03) this.#rising += 1;
    else if (latencyMs < this.#formerMs * 0.97) this.#rising = 0;
    this.#long = isLong || isLosing ? this.#long + 1 : 0;
    const isQueue = isLosing || this.#isBuildingUp(latencyMs);
    const crowd = isHopeless ? 0 : CROWDED_FACTOR * this.#usualInFlight;
    const isCrowded = this.inFlight > Math.max(LIMIT_MIN, crowd);
    if (isQueue && isCrowded && this.#long >= LONG_PERIODS && now > this.#pausedUntil) return true;
    if (givenUpShare > GIVEN_UP_SHARE_MAX) return false;
    // A slow service has many periods within one latency, in which its queue must not become usual.
    const pace =
      (isLong ? FOLLOW_LONG : FOLLOW_SIMILAR) * Math.min(1, (now - this.#sampleAt) / usualMs);
    this.#usualMs += (latencyMs - usualMs) * (latencyMs < usualMs ? FOLLOW_LOWER : pace);
    this.#usualInFlight += (this.inFlight - this.#usualInFlight) * pace;
    return false;
  }

  #isBuildingUp(latencyMs: number): boolean {
    if (this.#rising < RISING_PERIODS || this.inFlight < IN_FLIGHT_MIN) return false;
    if (latencyMs > VERY_LONG_FACTOR * this.#usualMs) return true;
    return this.#demand.exceeds(this.#usualThroughput, DEMAND_FACTOR);
  }

  #suspect(now: Millis): void {
    this.suspicions += 1;
    if (!this.mayCut) {
      this.#pausedUntil = now + PAUSE_MS;
      return;
    }
    this.state = "experiment";
    this.#refusedAt = now;
    this.#sinceRefusal = 0;
    this.limit = this.inFlight;
    this.#notePatience(now);
    this.#before.clear();
    // If the head of a growing queue is already too late, so is everything behind it.
    const isGrowing = this.#demand.exceeds(this.#usualThroughput, DEMAND_FACTOR);
    const hopelessShare = isGrowing ? GIVEN_UP_SHARE_MAX : HOPELESS_SHARE;
    if (this.#sample.givenUpShare > hopelessShare) this.#beginDraining(now);
    else this.#cut(CUT_SHARE, now);
  }

  #addToRound(latencyMs: number, isGivenUp: boolean, now: Millis): void {
    const sample = this.#sample;
    const formerMs = this.#formerMs;
    // While latency rises, only the last requests before a cut show what it has changed.
    const earlierMs = this.#changedAt - (now - latencyMs);
    const lastMs = formerMs * Math.min(1 / 3, IN_FLIGHT_MIN / this.limit);
    if (earlierMs >= 0 && earlierMs < lastMs) this.#before.add(latencyMs, isGivenUp);
    const calmMs = Math.max(CALM_MS, CALM_LATENCIES * formerMs);
    if (this.#sinceRefusal >= CALM_REQUESTS && now - this.#refusedAt > calmMs) {
      this.#lift(now);
      return;
    }
    const settlingMs = this.#before.count > 0 ? Math.max(formerMs, this.#before.meanMs) : formerMs;
    if (this.#newestAt < this.#settledAt || now < this.#settledAt + settlingMs) {
      // Requests from under the new limit that are given up will never show that it has settled.
      if (!isGivenUp || now - latencyMs < this.#changedAt) {
        if (!isGivenUp) this.#beginSample(now);
        return;
      }
    }
    sample.add(latencyMs, isGivenUp);
    const isHopeless = sample.count >= PERIOD_ANSWERS && sample.givenUpShare > HOPELESS_SHARE;
    const isComplete =
      sample.count >= ROUND_ANSWERS && now - this.#sampleAt >= Math.max(ROUND_MS_MIN, formerMs / 4);
    if (!isHopeless && !isComplete) return;
    this.#formerMs = sample.meanMs;
    this.#notePatience(now);
    if (isHopeless) this.#beginDraining(now);
    else this.#adjust(sample.meanMs, formerMs, now);
    this.#before.clear();
    this.#beginSample(now);
  }

  /** Keeps latency near its target while requests are refused. */
  #adjust(latencyMs: number, formerMs: number, now: Millis): void {
    const isLosing = this.#sample.givenUpShare > GIVEN_UP_SHARE_MAX;
    const isRefusing = this.#refusedAt >= this.#sampleAt;
    if (this.#cutShare < 1 && isRefusing) {
      const isFirst = this.state === "experiment" && this.#before.count > 0;
      const beforeMs = isFirst ? Math.max(formerMs, this.#before.meanMs) : formerMs;
      if (latencyMs > Math.sqrt(this.#cutShare) * beforeMs) {
        this.#undoCut(latencyMs, beforeMs, now);
        return;
      }
      this.state = "limited";
      this.#pauseMs = PAUSE_MS;
      // A baseline that includes a queue would hold the target above what clients bear.
      if (WANTED_FACTOR_MIN * this.#usualMs > PATIENCE_SHARE * this.#patienceMs) {
        this.#usualMs = Math.min(this.#usualMs, latencyMs / LONG_FACTOR);
      }
    }
    this.#cutShare = 1;
    this.#usualMs = Math.min(this.#usualMs, latencyMs);
    const fitting = this.#wantedMs / latencyMs;
    if (!isRefusing) return;
    const tolerance = this.#patienceMs < Number.POSITIVE_INFINITY ? TOLERANCE : PATIENT_TOLERANCE;
    if (fitting * tolerance < 1 || (isLosing && now > this.#pausedUntil)) {
      this.#cut(fitting * tolerance, now);
    } else if (fitting > 1) {
      this.#scale(Math.min(GROWTH_MAX, fitting ** GROWTH_EXPONENT), now);
    }
  }

  /** The cut had no effect, so the latency is not caused by a queue. */
  #undoCut(latencyMs: number, beforeMs: number, now: Millis): void {
    this.#usualMs = latencyMs;
    this.#pause(now);
    // The comparison may be wrong by chance, so some limit stays unless it was clear.
    if (this.state === "experiment" && latencyMs > TOLERANCE * beforeMs) this.#lift(now);
    else this.#scale(WANTED_FACTOR_MIN / this.#cutShare, now);
  }

  #beginDraining(now: Millis): void {
    const limit = Math.min(this.limit, this.inFlight);
    this.#drainedLimit = Math.max(LIMIT_MIN, limit * PATIENCE_SHARE);
    // The queue holds only what came since the last response, and takes a multiple of that time.
    this.#drainUntil = now + 4 * Math.max(now - this.#newestAt, this.#patienceMs);
    this.limit = Math.max(1, limit * DRAINING_SHARE);
    this.#changedAt = now;
  }

  #drain(latencyMs: number, isGivenUp: boolean, now: Millis): void {
    if (!isGivenUp && now - latencyMs >= this.#changedAt) {
      this.state = "limited";
      this.limit = this.#drainedLimit;
      this.#drainedLimit = 0;
      this.#scale(1, now);
      this.#beginSample(now);
    } else if (now > this.#drainUntil) {
      this.#pause(now);
      this.#lift(now);
    }
  }

  #notePatience(now: Millis): void {
    if (this.#sample.givenUpShare > GIVEN_UP_SHARE_MAX / 2) {
      this.#patienceMs = this.#sample.patienceMs;
      this.#patienceAt = now;
    } else if (now - this.#patienceAt > PATIENCE_KEPT_MS) {
      this.#patienceMs = Number.POSITIVE_INFINITY;
    }
  }

  #cut(share: number, now: Millis): void {
    const most = this.limit < FEW_REQUESTS ? CUT_SHARE_MIN : CUT_SHARE;
    this.#scale(Math.max(CUT_SHARE_MIN, Math.min(most, share)), now);
  }

  #scale(factor: number, now: Millis): void {
    const limit = Math.max(LIMIT_MIN, this.limit * factor);
    this.#cutShare = Math.min(1, limit / this.limit);
    this.limit = limit;
    this.#changedAt = now;
    this.#settledAt = Number.POSITIVE_INFINITY;
  }

  #pause(now: Millis): void {
    this.#pausedUntil = now + this.#pauseMs;
    this.#pauseMs = Math.min(this.#pauseMs * 2, PAUSE_MS_MAX);
  }

  #lift(now: Millis): void {
    this.state = "free";
    this.limit = Number.POSITIVE_INFINITY;
    this.#rising = this.#long = this.#drainedLimit = 0;
    this.#beginSample(now);
  }

  #beginSample(now: Millis): void {
    this.#sample.clear();
    this.#sampleAt = now;
    this.#begun = 0;
  }
}
