/**
 * Admitted TCP connections and WebSockets. After a change of policies, those that would now be refused are
 * closed.
 */

import type { GrapevineError } from "../errors.ts";
import type { Arrival, Arrivals } from "./arrival.ts";
import type { Visit } from "./visit.ts";

export class OpenConnections {
  readonly #open = new Set<OpenConnection>();

  /** Tracks a connection until it ends. */
  add(arrival: Arrival, visit: Visit): OpenConnection {
    const connection = new OpenConnection(arrival, visit, () => this.#open.delete(connection));
    this.#open.add(connection);
    return connection;
  }

  reconsider(arrivals: Arrivals): void {
    const bugs: unknown[] = [];
    for (const connection of [...this.#open]) {
      const refusal = arrivals.reconsider(connection.arrival);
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

export class OpenConnection implements Visit {
  readonly arrival: Arrival;
  readonly pacer: Visit["pacer"];
  abort: ((error: GrapevineError) => void) | undefined;
  readonly #visit: Visit;
  readonly #onEnd: () => void;

  constructor(arrival: Arrival, visit: Visit, onEnd: () => void) {
    this.arrival = arrival;
    this.pacer = visit.pacer;
    this.#visit = visit;
    this.#onEnd = onEnd;
  }

  answered(status: number): number {
    return this.#visit.answered(status);
  }

  end(error?: GrapevineError): void {
    this.#onEnd();
    this.#visit.end(error);
  }
}
