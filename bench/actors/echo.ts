/** The benchmark's actors: one echoes its payload, as every subject does, and one counts. */

import { marked } from "../rpc/caller.ts";
import { defineActor } from "./sdk.ts";

export const Echo = defineActor("echo", () => ({
  echo: async (payload: Uint8Array): Promise<Uint8Array> => marked(payload),
}));

export const Counter = defineActor("counter", () => {
  let total = 0;
  return {
    add: async (by: number) => {
      total += by;
      return total;
    },
  };
});

/** Number of actors over which the calls are spread. */
const ACTORS = 128;

/** The caller shared by all subjects: each call goes to the next actor. */
export function echoCaller(
  reference: (key: string) => {
    echo(payload: Uint8Array): Promise<Uint8Array>;
  },
) {
  const references = Array.from({ length: ACTORS }, (_, at) => reference(`echo-${at}`));
  let next = 0;
  return (payload: Buffer, done: (error: unknown, reply: Uint8Array | undefined) => void) => {
    const actor = references[next] as (typeof references)[number];
    next = (next + 1) % ACTORS;
    actor.echo(payload).then(
      (reply) => done(undefined, reply),
      (error: unknown) => done(error, undefined),
    );
  };
}
