/** Pays between accounts without idempotency keys, and compares what callers were told with what is stored. */
import { setTimeout as sleep } from "node:timers/promises";
import { type ActorReferences, type GrapevineError, withOptions } from "../../index.ts";
import { eventually } from "../support/polling.ts";
import { Account } from "../system/durable/account.ts";

const KEYS = [..."abcdefgh"];
const PAUSE_MS = 20;
const TIMEOUT_MS = 3_000;
const PATIENCE_MS = 90_000;

export interface Payment {
  readonly number: number;
  /** Its place in the account's list, from 1, if it was acknowledged. */
  readonly place?: number;
  readonly saved?: "no" | "unknown";
}

export interface Harm {
  /** Acknowledged, but not stored. */
  lost: number;
  doubled: number;
  /** Acknowledged on another state than the stored history has at that place. */
  forked: number;
  /** Stored, although the error said that it was not. */
  denied: number;
  /** Accounts whose messages did not arrive exactly once and in order. */
  undelivered: number;
}

export function judge(payments: readonly Payment[], paid: readonly number[], harm: Harm): void {
  const places = new Map(paid.map((number, at) => [number, at + 1]));
  harm.doubled += paid.length - places.size;
  for (const { number, place, saved } of payments) {
    const stored = places.get(number);
    if (place === undefined) harm.denied += Number(saved === "no" && stored !== undefined);
    else if (stored === undefined) harm.lost += 1;
    else if (stored !== place) harm.forked += 1;
  }
}

export class Ledger {
  /** Failed calls, by error and what it said about saving. */
  readonly errors = new Map<string, number>();
  acknowledged = 0;
  /** The longest time between two payments of one caller to one account. */
  pauseMsMax = 0;
  readonly #payments = new Map(KEYS.map((key): [string, Payment[]] => [key, []]));
  readonly #callers: { readonly done: Promise<void>; readonly progress: { count: number } }[] = [];
  #numbers = 0;
  #isOver = false;

  payThrough(node: ActorReferences): void {
    for (const key of KEYS) {
      const progress = { count: 0 };
      this.#callers.push({ progress, done: this.#pay(node, key, progress) });
    }
  }

  /** Resolves once every caller has made some more payments. */
  async progress(): Promise<void> {
    const counts = async () => this.#callers.map(({ progress }) => progress.count);
    const before = await counts();
    await eventually("payments", PATIENCE_MS, counts, (now) =>
      now.every((count, at) => count > (before[at] ?? 0) + 5),
    );
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#callers.map(({ done }) => done));
  }

  async audit(node: ActorReferences): Promise<Harm> {
    const harm = { lost: 0, doubled: 0, forked: 0, denied: 0, undelivered: 0 };
    // A key makes the read survive a conflict, and the newest state is wanted each time.
    const read = (key: string) => {
      const options = { timeoutMs: PATIENCE_MS, idempotencyKey: `read ${this.#numbers++}` };
      return node.actor(Account, key)[withOptions](options).read();
    };
    for (const [key, payments] of this.#payments) {
      const { paid } = await read(key);
      judge(payments, paid, harm);
      const { value } = await eventually(
        "messages",
        PATIENCE_MS,
        () => read(payeeOf(key)),
        ({ received }) => received.length >= paid.length,
      ).catch(() => ({ value: undefined }));
      if (value?.received.join() !== paid.join()) harm.undelivered += 1;
    }
    return harm;
  }

  async #pay(node: ActorReferences, key: string, progress: { count: number }): Promise<void> {
    const account = node.actor(Account, key)[withOptions]({ timeoutMs: TIMEOUT_MS });
    let paidAt: number | undefined;
    while (!this.#isOver) {
      const number = this.#numbers++;
      try {
        const place = await account.pay(payeeOf(key), number);
        this.#payments.get(key)?.push({ number, place });
        this.acknowledged += 1;
        progress.count += 1;
        const now = performance.now();
        this.pauseMsMax = Math.max(this.pauseMsMax, now - (paidAt ?? now));
        paidAt = now;
      } catch (error) {
        const { short, saved } = error as GrapevineError;
        this.#payments.get(key)?.push({ number, saved });
        const what = saved === "no" ? short : `${short} (unknown)`;
        this.errors.set(what, (this.errors.get(what) ?? 0) + 1);
      }
      await sleep(PAUSE_MS);
    }
  }
}

function payeeOf(key: string): string {
  return KEYS.at(KEYS.indexOf(key) - 1) as string;
}
