/** Lets an agent write and read marks in the store of a program, over the program's socket. */

import { isMarkKey, type Marks } from "../../core/actors/copies/marks.ts";
import type { Done, Token } from "../../core/actors/store/contract.ts";
import { encode } from "../../core/codec.ts";
import { GrapevineError } from "../../core/errors.ts";
import type { CallDone } from "../../core/link/calls.ts";
import { type ActorSocket, FRAME } from "./actor-socket.ts";

/** The agent's end. Undefined for a program that has sent no key: it has no store, or is older. */
export function remoteMarks(socket: ActorSocket, key: unknown): Marks | undefined {
  if (!isMarkKey(key)) return undefined;
  const ask = (wanted: string | null, done: Done<Token>) => {
    const malformed = () => new GrapevineError("bad_request", "a mark is a number");
    socket
      .request(FRAME.mark, wanted)
      .then((token) => done(typeof token === "number" ? token : malformed()), done);
  };
  return { key, write: (done) => ask(null, done), read: ask };
}

/** The program's end. */
export function answerMarkFrame(marks: Marks, body: unknown, respond: CallDone): void {
  const done: Done<Token> = (token) =>
    token instanceof GrapevineError ? respond(token, undefined) : respond(undefined, encode(token));
  if (isMarkKey(body)) marks.read(body, done);
  else marks.write(done);
}
