/**
 * Notices connections whose local address this host no longer has. The kernel keeps them open, and
 * they would swallow what is sent until a timeout ends them.
 */
import { isLoopback, readOutwardHosts } from "./addresses.ts";

const POLL_MS = 1_000;
/** An interface that loses its carrier for a moment keeps its connections. */
const GRACE_MS = 2_500;

/** The host's addresses, including those that have been missing for only a moment. */
export class HostAddresses {
  readonly #seenAt = new Map<string, number>();
  readonly #onLost: (host: string) => void;
  #timer: NodeJS.Timeout | undefined;

  constructor(onLost: (host: string) => void) {
    this.#onLost = onLost;
  }

  /** Starts watching, unless `host` is loopback, which never goes away. */
  watchFor(host: string): void {
    if (this.#timer !== undefined || isLoopback(host)) return;
    this.#timer = setInterval(() => this.#poll(), POLL_MS).unref();
    this.#poll();
  }

  /** Those that are present come first, the most likely ahead. */
  list(): string[] {
    return [...this.#seenAt.keys()];
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #poll(): void {
    const present = readOutwardHosts();
    if (present === undefined) return;
    const now = performance.now();
    const missing = [...this.#seenAt].filter(([host]) => !present.includes(host));
    this.#seenAt.clear();
    for (const host of present) this.#seenAt.set(host, now);
    for (const [host, seenAt] of missing) {
      if (now - seenAt < GRACE_MS) this.#seenAt.set(host, seenAt);
      else this.#onLost(host);
    }
  }
}
