/**
 * A host's mark is a random number that it writes to its store, and that other hosts look for in theirs.
 * It is the token of an actor without state, so it needs no table, and is swept a day after its host.
 */
import { GrapevineError } from "../../errors.ts";
import { type ActorStore, type Done, NO_EFFECTS, type Token } from "../store/contract.ts";

/** No actor type can have this name. */
export const MARK_TYPE = "grapevine:mark";

/** The marks in the store of one process. */
export interface Marks {
  /** Names the mark of this process. */
  readonly key: string;
  /** Replaces the mark of this process, and answers with the new one. */
  write(done: Done<Token>): void;
  read(key: string, done: Done<Token>): void;
}

export function isMarkKey(key: unknown): key is string {
  return typeof key === "string" && /^\w{1,32}$/.test(key);
}

export function marksOf(store: ActorStore, own: string, newToken: () => Token): Marks {
  const read: Marks["read"] = (key, done) =>
    store.request("tokens", [{ type: MARK_TYPE, key }], (tokens) =>
      done(tokens instanceof GrapevineError ? tokens : (tokens[0] as Token)),
    );
  const replace = (previous: Token, done: Done<Token>) => {
    const token = newToken();
    const row = { type: MARK_TYPE, key: own, previous, token, version: 0, state: null };
    store.request("commit", [{ ...row, ...NO_EFFECTS }], (verdicts) => {
      if (verdicts instanceof GrapevineError) done(verdicts);
      else if (verdicts[0] === true) done(token);
      else done(new GrapevineError("conflict", "an earlier mark has arrived late"));
    });
  };
  return {
    key: own,
    read,
    write: (done) =>
      read(own, (previous) =>
        previous instanceof GrapevineError ? done(previous) : replace(previous, done),
      ),
  };
}
