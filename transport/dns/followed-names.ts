/** Looks names up again when their records expire, for as long as someone asks about their addresses. */
import { FollowedName, type ResolvedAddress } from "../../core/dns/followed-name.ts";
import type { AddressStanding } from "../../core/sockets.ts";

/** Open connections are asked about every few seconds. */
const UNUSED_MS = 60_000;

interface Entry {
  readonly name: FollowedName;
  usedAt: number;
  isRefreshing: boolean;
}

export class FollowedNames<Address extends ResolvedAddress> {
  readonly #lookup: (host: string) => Promise<readonly Address[]>;
  readonly #now: () => number;
  readonly #entries = new Map<string, Entry>();
  #prunedAt = 0;

  constructor(lookup: (host: string) => Promise<readonly Address[]>, now: () => number) {
    this.#lookup = lookup;
    this.#now = now;
  }

  /** Always asks. New connections must use this, so that their addresses are known to be current. */
  async lookup(host: string): Promise<readonly Address[]> {
    try {
      const found = await this.#lookup(host);
      this.#entryOf(host).name.onAnswer(found, this.#now());
      return found;
    } catch (error) {
      const name = this.#entries.get(host)?.name;
      if ((error as NodeJS.ErrnoException).code === "ENOTFOUND") name?.onAnswer([], this.#now());
      else name?.onFailure(this.#now());
      throw error;
    }
  }

  /** By the answers so far. If they have expired, a lookup begins. */
  standingOf(host: string, address: string): AddressStanding {
    const entry = this.#entryOf(host);
    const now = this.#now();
    if (now >= entry.name.dueAt && !entry.isRefreshing) {
      entry.isRefreshing = true;
      const onDone = () => {
        entry.isRefreshing = false;
      };
      this.lookup(host).then(onDone, onDone);
    }
    return entry.name.standingOf(address, now);
  }

  #entryOf(host: string): Entry {
    const now = this.#now();
    if (now - this.#prunedAt > UNUSED_MS) {
      this.#prunedAt = now;
      for (const [key, { usedAt }] of this.#entries) {
        if (now - usedAt > UNUSED_MS) this.#entries.delete(key);
      }
    }
    const known = this.#entries.get(host);
    const entry = known ?? { name: new FollowedName(), usedAt: now, isRefreshing: false };
    entry.usedAt = now;
    this.#entries.set(host, entry);
    return entry;
  }
}
