/** Adds each finished request to this agent's history, under the service that sent it. */

import type { UnrecordedCalls } from "../../core/actors/call-tally.ts";
import { memoize } from "../../core/collections/memoize.ts";
import type { Recorded } from "../../core/records.ts";
import type { Clock, Timer } from "../../core/seams.ts";
import type { Millis } from "../../core/types.ts";
import { BUCKET_MS, CLIENTS, type History } from "../../observe/history.ts";
import type { SocketOwners } from "./socket-owners.ts";

/** Records that wait for the next scan of the sockets; beyond this, they count as requests of clients. */
const WAITING_MAX = 5_000;
/** On a busy host the scan takes long: traffic without its caller says more than none. */
const WAIT_MS_MAX = 6_000;
const LOCAL = /^(?:127\.\d+\.\d+\.\d+|\[::1\]|::1|\[?::ffff:127\.\d+\.\d+\.\d+\]?):(\d+)$/;
/** The port of a client on this host, otherwise 0. */
const localPortOf = memoize((remote) => Number(LOCAL.exec(remote)?.[1] ?? 0));
/** What an attested caller is called: spiffe://DOMAIN/ns/shop/sa/orders. */
const WORKLOAD = /\/ns\/([^/]+)\/sa\/([^/]+)$/;
/** The service that an attested caller belongs to; "" if the caller is a host. */
const workloadOf = memoize((caller) => WORKLOAD.exec(caller)?.slice(1).join("/") ?? "");

interface Waiting {
  readonly recorded: Recorded;
  readonly port: number;
  readonly since: Millis;
}

/** Takes the counts of actor calls without a record. */
export type TakeUnrecorded = () => Iterable<UnrecordedCalls>;

export class Traffic {
  readonly #takeUnrecorded: TakeUnrecorded;
  readonly #history: History;
  readonly #owners: SocketOwners | undefined;
  readonly #clock: Clock;
  readonly #onAttributed: (recorded: Recorded) => void;
  /** The oldest first. */
  #waiting: Waiting[] = [];
  #isLooking = false;
  #timer: Timer | undefined;

  /** Without `owners`, only attested callers are distinguished. */
  constructor(
    history: History,
    owners: SocketOwners | undefined,
    clock: Clock,
    onAttributed: (recorded: Recorded) => void,
    takeUnrecorded: TakeUnrecorded = () => [],
  ) {
    this.#takeUnrecorded = takeUnrecorded;
    this.#onAttributed = onAttributed;
    this.#history = history;
    this.#owners = owners;
    this.#clock = clock;
    this.#advance();
  }

  onRecord(recorded: Recorded): void {
    const { record } = recorded;
    const workload = workloadOf(record.caller ?? "");
    if (workload !== "") {
      this.#add(recorded, workload);
      return;
    }
    if (record.claimedCaller !== null) {
      this.#add(recorded, record.claimedCaller);
      return;
    }
    const port = this.#owners === undefined ? 0 : localPortOf(record.remote);
    const owner = port === 0 ? { service: undefined } : this.#owners?.ownerOf(port);
    if (owner !== undefined || this.#waiting.length >= WAITING_MAX) {
      this.#add(recorded, owner?.service ?? CLIENTS);
      return;
    }
    this.#waiting.push({ recorded, port, since: this.#clock.now() });
    this.#lookSoon();
  }

  /** Records that still wait for their caller are passed on without one, so that their spans are not lost. */
  stop(): void {
    this.#timer?.cancel();
    for (const { recorded } of this.#waiting.splice(0)) this.#add(recorded, CLIENTS);
  }

  #add(recorded: Recorded, from: string): void {
    recorded.from = from;
    this.#history.onRecord(recorded.record, from);
    this.#onAttributed(recorded);
  }

  /** Closes buckets in time, whether there are requests or not. */
  #tick(): void {
    this.#stopWaiting();
    for (const { service, method, calls } of this.#takeUnrecorded())
      this.#history.onUnrecorded(service, method, calls);
    this.#advance();
  }

  #advance(): void {
    const wall = this.#clock.wall();
    this.#history.advance(wall);
    const leftMs = BUCKET_MS - (wall % BUCKET_MS);
    const next = (this.#clock.now() + leftMs) as Millis;
    this.#timer = this.#clock.at(next, () => this.#tick());
  }

  #lookSoon(): void {
    if (this.#isLooking || this.#owners === undefined) return;
    this.#isLooking = true;
    const when = Math.max(this.#clock.now(), this.#owners.restUntil) as Millis;
    this.#clock.at(when, () => void this.#look());
  }

  async #look(): Promise<void> {
    const owners = this.#owners;
    await owners?.look(new Set(this.#waiting.map(({ port }) => port)));
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const each of waiting) {
      const owner = owners?.ownerOf(each.port);
      if (owner === undefined) this.#waiting.push(each);
      else this.#add(each.recorded, owner.service ?? CLIENTS);
    }
    this.#isLooking = false;
    if (this.#waiting.length > 0) this.#lookSoon();
  }

  #stopWaiting(): void {
    const since = this.#clock.now() - WAIT_MS_MAX;
    while ((this.#waiting[0]?.since ?? since) < since) {
      const first = this.#waiting.shift();
      if (first !== undefined) this.#add(first.recorded, CLIENTS);
    }
  }
}
