/** Describes failures that no caller waits for. */
import { GrapevineError } from "../errors.ts";
import type { CallTarget } from "./call.ts";
import { actorTypeOf } from "./definition.ts";
import type { RemoteError } from "./remote-error.ts";
import { whyNotPortable } from "./values.ts";

const WARNINGS_MAX = 1_000;

/** For a one-way call that has failed. */
export function lostCall(
  { service, key }: CallTarget,
  method: string,
  cause: GrapevineError | RemoteError,
): GrapevineError {
  const what = `the one-way call of ${method} on ${actorTypeOf(service)}/${key}`;
  const options = { cause, executed: cause.executed, saved: cause.saved };
  if (!(cause instanceof GrapevineError)) {
    const why = `${cause.name}: ${cause.message}`;
    return new GrapevineError("handler_error", `${what} threw ${why}`, options);
  }
  const fate = cause.saved === "no" ? "is lost" : "may be lost";
  return new GrapevineError(cause.short, `${what} ${fate}: ${cause.message}`, options);
}

/** For a value that only works while caller and actor share a process; undefined for any other. */
export function notPortable(
  method: string,
  what: string,
  value: unknown,
): GrapevineError | undefined {
  const why = whyNotPortable(value);
  if (why === undefined) return undefined;
  const text = `the ${what} of ${method} would not reach another process unchanged: ${why}`;
  return new GrapevineError("bad_request", `${text}; use plain data`);
}

/** The topics of which a process has been warned. */
export class Warnings {
  readonly #warned = new Set<string>();

  isNew(topic: string): boolean {
    return !this.#warned.has(topic) && this.#warned.size < WARNINGS_MAX;
  }

  add(topic: string): void {
    this.#warned.add(topic);
  }
}
