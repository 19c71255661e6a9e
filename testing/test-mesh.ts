/** What a scenario can do. */
import { referenceTo } from "../agent/actors/reference.ts";
import {
  type AnyActorDefinition,
  actorService,
  actorTypeOf,
  type RefControls,
  withOptions,
} from "../core/actors/definition.ts";
import type { AnyDurableDefinition } from "../core/actors/durable/api.ts";
import { stateOf } from "../core/actors/durable/loaded-state.ts";
import type { Method } from "../core/actors/methods.ts";
import type { ActorId, StoredActor } from "../core/actors/store/contract.ts";
import { decodeCopy, encodeValue } from "../core/actors/values.ts";
import { GrapevineError } from "../core/errors.ts";
import { describeDuration } from "../sim/faults/phrases.ts";
import type { TestMesh } from "./api.ts";
import { Client, type ClientWorld } from "./client.ts";
import type { FaultyStore } from "./faulty-store.ts";
import { invalid } from "./options.ts";
import type { Narrate } from "./story.ts";

export interface MeshWorld extends ClientWorld {
  readonly actors: readonly AnyActorDefinition[];
  readonly store: FaultyStore;
  readonly problems: readonly Error[];
  readonly narrate: Narrate;
  dateOffsetMs: number;
  sleep(durationMs: number): Promise<void>;
  settle(): Promise<void>;
}

type Methods = Record<string, Method>;

const RETRY_PAUSE_MS = 50;

export function createMesh(run: MeshWorld): TestMesh {
  let keys = 0;
  const newKey = () => `untilDone-${++keys}`;
  const actor = (definition: AnyActorDefinition, key: string) => {
    checkHosted(run, definition);
    return referenceTo(new Client(run), definition, key) as never;
  };
  return {
    seed: run.world.seed,
    problems: run.problems,
    actor,
    untilDone(definition, key) {
      idOf(run, "untilDone", definition, key);
      return persistent(run, actor(definition, key), newKey) as never;
    },
    async stateOf(definition, key) {
      const id = idOf(run, "stateOf", definition, key);
      const stored = run.store.tables.load([id])[0] as StoredActor;
      const { durability } = definition;
      const state = stateOf(id, durability, stored, durability.state());
      return decodeCopy(encodeValue(state, true)) as never;
    },
    erase: async (definition, key) => run.store.erase(idOf(run, "erase", definition, key)),
    sleep: async (durationMs) => await run.sleep(checkDuration("sleep", durationMs)),
    advanceDate(byMs) {
      run.dateOffsetMs += checkDuration("advanceDate", byMs);
      run.narrate(() => `the date advances by ${describeDuration(byMs)}`);
    },
    settle: () => run.settle(),
  };
}

/** Repeats each call under one idempotency key for as long as a fault may explain its failure. */
function persistent(run: MeshWorld, reference: RefControls<Methods>, newKey: () => string): object {
  const call = async (method: string, args: readonly unknown[]) => {
    const keyed = reference[withOptions]({ idempotencyKey: newKey() });
    for (;;) {
      try {
        return await keyed[method]?.(...args);
      } catch (thrown) {
        const mayPass =
          thrown instanceof GrapevineError &&
          (thrown.retryable || thrown.short === "deadline_exceeded");
        if (!mayPass) throw thrown;
      }
      await run.sleep(RETRY_PAUSE_MS);
    }
  };
  const get = (_: object, method: string | symbol) =>
    typeof method === "string" && Reflect.get(reference, method) !== undefined
      ? (...args: readonly unknown[]) => call(method, args)
      : undefined;
  return new Proxy({}, { get });
}

function checkHosted({ actors }: MeshWorld, definition: AnyActorDefinition): void {
  if (actors.some(({ name }) => name === definition?.name)) return;
  throw invalid(
    `no node hosts ${definition?.name ?? definition}; add its definition to the option actors`,
  );
}

function idOf(
  run: MeshWorld,
  what: string,
  definition: AnyDurableDefinition,
  key: string,
): ActorId {
  checkHosted(run, definition);
  const type = actorTypeOf(actorService(definition.name));
  if (definition.durability === undefined) {
    throw invalid(`mesh.${what}() needs a durable type, but ${type} has no state`);
  }
  if (typeof key !== "string") throw invalid(`the key of an actor ${type} must be a string`);
  return { type, key };
}

function checkDuration(what: string, durationMs: number): number {
  if (Number.isFinite(durationMs) && durationMs >= 0) return durationMs;
  throw invalid(`mesh.${what}() takes a number of milliseconds from 0, not ${durationMs}`);
}
