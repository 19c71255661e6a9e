/**
 * Reports the first result of dialling an address that an operator asked to join. The failure
 * detector does the dialling and retries forever.
 */

import { append } from "../../core/collections/maps.ts";
import { GrapevineError } from "../../core/errors.ts";
import type { CloseReason } from "../../core/seams.ts";

interface Waiting {
  readonly resolve: () => void;
  readonly reject: (error: GrapevineError) => void;
  readonly timer: NodeJS.Timeout;
}

const JOIN_TIMEOUT_MS = 10_000;

export class JoinAttempts {
  readonly #waiting = new Map<string, Waiting[]>();

  /** Resolves once a member answers at this address; rejects with `join_failed`. */
  answer(address: string): Promise<void> {
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.#settle(address, (waiting) =>
          waiting.reject(failed(address, `no answer within ${JOIN_TIMEOUT_MS / 1_000} s`)),
        );
      }, JOIN_TIMEOUT_MS);
      append(this.#waiting, address, { resolve, reject, timer });
    });
  }

  onConnected(address: string | undefined): void {
    if (address !== undefined) this.#settle(address, (waiting) => waiting.resolve());
  }

  onFailed(address: string, reason: CloseReason): void {
    this.#settle(address, (waiting) => waiting.reject(failed(address, explain(reason))));
  }

  #settle(address: string, how: (waiting: Waiting) => void): void {
    const all = this.#waiting.get(address) ?? [];
    this.#waiting.delete(address);
    for (const waiting of all) {
      clearTimeout(waiting.timer);
      how(waiting);
    }
  }
}

/** Explains why a dial failed, with a hint. */
export function explain(reason: CloseReason): string {
  switch (reason.kind) {
    case "refused":
      return "connection refused; is an agent running, and is this its --bind address?";
    case "timeout":
      return "no answer in time; is the address right, and is the port open?";
    default:
      return reason.detail;
  }
}

function failed(address: string, why: string): GrapevineError {
  return new GrapevineError("join_failed", `cannot join ${address}, will retry: ${why}`);
}
