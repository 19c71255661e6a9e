/** Opens the store of a program that hosts durable types. */
import { randomBytes, randomInt } from "node:crypto";
import { type Marks, marksOf } from "../../core/actors/copies/marks.ts";
import type { AnyActorDefinition } from "../../core/actors/definition.ts";
import type { DurableSeams } from "../../core/actors/durable/runtime.ts";
import type { ActorStore } from "../../core/actors/store/contract.ts";
import { GrapevineError } from "../../core/errors.ts";
import type { PostgresPool } from "../../transport/actor-store/contract.ts";
import { outsideActors } from "./scope.ts";

export interface HostOptions {
  /**
   * Where durable types are saved: the path of an SQLite file, a postgres:// URL, or a Pool of the
   * package pg. Default $GRAPEVINE_STORE, then ./actors.db. `grapevine store init` creates it.
   */
  readonly store?: string | PostgresPool;
}

export interface HostStore {
  readonly seams: DurableSeams;
  readonly marks: Marks;
  close(): Promise<void>;
}

/** Whether any of the types needs a store. Throws if one is given that nothing would use. */
export function needsStore(types: readonly AnyActorDefinition[], { store }: HostOptions): boolean {
  if (types.some(({ durability }) => durability !== undefined)) return true;
  if (store === undefined) return false;
  const why = "none of the hosted actor types has the option state, so nothing would be saved";
  throw new GrapevineError("invalid_argument", `a store is given, but ${why}`);
}

export async function openHostStore(
  { store: given }: HostOptions,
  isDev: boolean,
  report: (problem: GrapevineError) => void,
): Promise<HostStore> {
  // Loaded on demand, so that programs without durable actors do not pay for it.
  const { defaultLocation, newStore, openStore } = await import(
    "../../transport/actor-store/open.ts"
  );
  const location = given ?? defaultLocation(process.env);
  const store = await openStore(location, isDev ? newStore() : undefined);
  try {
    for (const warning of await store.checkServing()) report(warning);
  } catch (error) {
    await store.close();
    throw error;
  }
  return {
    seams: durableSeams(store),
    marks: marksOf(store, randomBytes(8).toString("hex"), () => randomInt(1, 2 ** 48)),
    close: () => store.close(),
  };
}

export function durableSeams(store: ActorStore): DurableSeams {
  return {
    store: {
      identity: store.identity,
      request: (name, input, done) => outsideActors(() => store.request(name, input, done)),
    },
    defer: () => Promise.withResolvers(),
  };
}
