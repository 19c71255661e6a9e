/**
 * Admitted TCP connections and WebSockets. After a change of policies, those that would now be refused are
 * closed.
 */

import type { GrapevineError } from "../errors.ts";
import type { InboundAttempt } from "./inbound-attempt.ts";
import type { InboundPolicies, InboundRequest } from "./inbound-policy.ts";

export class OpenConnections {
  readonly #open = new Set<OpenConnection>();

  /** Tracks a connection until it ends. */
  add(arrival: InboundRequest, attempt: InboundAttempt): OpenConnection {
    const connection = new OpenConnection(arrival, attempt, () => this.#open.delete(connection));
    this.#open.add(connection);
    return connection;
  }

  reconsider(inboundPolicies: InboundPolicies): void {
    const bugs: unknown[] = [];
    for (const connection of [...this.#open]) {
      const refusal = inboundPolicies.reconsider(connection.arrival);
      try {
        if (refusal !== undefined) connection.abort?.(refusal);
      } catch (bug) {
        // Nothing else would close the others.
        bugs.push(bug);
      }
    }
    if (bugs.length > 0) throw bugs[0];
  }
}

export class OpenConnection implements InboundAttempt {
  readonly arrival: InboundRequest;
  readonly pacer: InboundAttempt["pacer"];
  abort: ((error: GrapevineError) => void) | undefined;
  readonly #attempt: InboundAttempt;
  readonly #onEnd: () => void;

  constructor(arrival: InboundRequest, attempt: InboundAttempt, onEnd: () => void) {
    this.arrival = arrival;
    this.pacer = attempt.pacer;
    this.#attempt = attempt;
    this.#onEnd = onEnd;
  }

  answered(status: number): number {
    return this.#attempt.answered(status);
  }

  end(error?: GrapevineError): void {
    this.#onEnd();
    this.#attempt.end(error);
  }
}
