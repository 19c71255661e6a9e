/**
 * Logs unreachable addresses: when dialling first fails, when the reason changes, and when it
 * succeeds again. Not every attempt, because seeds and dead members are dialled forever. A refusal
 * by either side is a warning: waiting does not fix it.
 */
import type { Logger } from "pino";
import { evictOldest } from "../../core/collections/maps.ts";
import type { CloseReason } from "../../core/seams.ts";
import { explain } from "./join-attempts.ts";

/** Bound on remembered addresses; the oldest is dropped and would be logged again. */
const ADDRESSES_MAX = 1_024;

export class DialLog {
  readonly #logger: Logger;
  /** The last reason logged, by address. */
  readonly #logged = new Map<string, CloseReason["kind"]>();

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  onConnected(address: string): void {
    if (this.#logged.delete(address)) this.#logger.info({ address }, `reached ${address}`);
  }

  onFailed(address: string, reason: CloseReason): void {
    if (this.#logged.get(address) === reason.kind) return;
    this.#logged.delete(address);
    this.#logged.set(address, reason.kind);
    evictOldest(this.#logged, ADDRESSES_MAX);
    const level = reason.kind === "rejected" ? "warn" : "info";
    const message = `cannot connect to ${address}, will retry: ${explain(reason)}`;
    this.#logger[level]({ address, reason: reason.kind }, message);
  }
}
