/** Repeats requests to a store that does not answer, and finds out what became of a commit. */
import { GrapevineError } from "../../errors.ts";
import type { Batched, Batches } from "../store/batches.ts";
import { type Commit, type Done, type Input, NO_EFFECTS, type Output } from "../store/contract.ts";

const PAUSE_MS_MIN = 25;
const PAUSE_MS_MAX = 500;

export interface Persistence {
  readonly batches: Batches;
  after(delayMs: number, callback: () => void): void;
  /** Called with each error that may pass. Returns whether to try again. */
  onTrouble(error: GrapevineError): boolean;
}

export function persist<Name extends Batched>(
  persistence: Persistence,
  name: Name,
  input: Input<Name>[number],
  done: Done<Output<Name>[number]>,
  pauseMs = PAUSE_MS_MIN,
): void {
  persistence.batches.request(name, input, (result) => {
    if (result instanceof GrapevineError && result.retryable && persistence.onTrouble(result)) {
      const nextMs = Math.min(2 * pauseMs, PAUSE_MS_MAX);
      persistence.after(pauseMs, () => persist(persistence, name, input, done, nextMs));
    } else done(result);
  });
}

/** Calls `done` without an error only if the commit is stored. */
export function save(persistence: Persistence, commit: Commit, done: Done<undefined>): void {
  let isInDoubt = false;
  const watched: Persistence = {
    batches: persistence.batches,
    after: persistence.after,
    onTrouble(error) {
      isInDoubt ||= error.saved === "unknown";
      return persistence.onTrouble(error);
    },
  };
  const fail = (result: GrapevineError | false) => {
    const error = result === false ? conflict(commit) : result;
    const saved = isInDoubt ? "unknown" : error.saved;
    done(new GrapevineError(error.short, error.message, { executed: "unknown", saved }));
  };
  persist(watched, "commit", commit, (result) => {
    if (result === true) done(undefined);
    else if (result !== false || !isInDoubt) fail(result);
    else {
      // An earlier try may have been stored. Unlike a read, a write also waits for the standby.
      const probe = { ...commit, ...NO_EFFECTS, previous: commit.token };
      persist(watched, "commit", probe, (found) =>
        found === true ? done(undefined) : fail(found),
      );
    }
  });
}

export function conflict({ type, key }: Pick<Commit, "type" | "key">): GrapevineError {
  const why = "another activation has saved it meanwhile, or it was erased";
  const what = `the turn of ${type}/${key} ran on outdated state: ${why}`;
  return new GrapevineError("state_conflict", what, { saved: "no" });
}
