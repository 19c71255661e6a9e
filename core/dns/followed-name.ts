/**
 * The answers of DNS for a name to which connections are open, and what they mean for the address of each.
 * Large sites give other addresses with every answer while the earlier ones keep working. A name has
 * therefore only moved once the same answer is given again after its time to live.
 */
import type { AddressStanding } from "../sockets.ts";

export interface ResolvedAddress {
  readonly address: string;
  /** Absent if the source has none, as /etc/hosts. */
  readonly ttlMs?: number;
}

const TTL_MS = { min: 1_000, unknown: 5_000, max: 3_600_000 };

export class FollowedName {
  /** When the name should be looked up again. */
  dueAt = 0;
  /** The addresses of all answers that have not expired. */
  readonly #validUntil = new Map<string, number>();
  #latest: readonly string[] | undefined;
  /** When the first of the answers that equal the latest one expired. */
  #settlesAt = 0;
  #isSettled = false;

  /** Without addresses, the name does not exist. */
  onAnswer(found: readonly ResolvedAddress[], now: number): void {
    const ttls = found.map(({ ttlMs = TTL_MS.unknown }) => ttlMs);
    const ttlMs = found.length === 0 ? TTL_MS.unknown : Math.min(...ttls, TTL_MS.max);
    const addresses = found.map(({ address }) => address).sort();
    const until = now + Math.max(TTL_MS.min, ttlMs);
    const isSame = addresses.join() === this.#latest?.join();
    this.#isSettled = isSame && now >= this.#settlesAt;
    if (!isSame) this.#settlesAt = until;
    this.#latest = addresses;
    this.dueAt = until;
    for (const [address, end] of this.#validUntil) if (end <= now) this.#validUntil.delete(address);
    for (const address of addresses) this.#validUntil.set(address, until);
  }

  /** The last answer stays in force: an outage of DNS must not close connections. */
  onFailure(now: number): void {
    this.dueAt = now + TTL_MS.unknown;
  }

  standingOf(address: string, now: number): AddressStanding {
    const latest = this.#latest;
    if (latest === undefined || latest.includes(address)) return "current";
    if (now < (this.#validUntil.get(address) ?? 0)) return "current";
    // The query for one family may have gone unanswered.
    const isKnown = latest.length === 0 || latest.some((each) => isIpv6(each) === isIpv6(address));
    return this.#isSettled && isKnown ? "moved" : "outdated";
  }
}

function isIpv6(address: string): boolean {
  return address.includes(":");
}
