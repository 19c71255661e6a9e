/** The state with which an activation begins. */
import { GrapevineError } from "../../errors.ts";
import type { ActorId, StoredActor } from "../store/contract.ts";
import { decodeCopy, encodeValue, isPlainObject, UNDECODABLE } from "../values.ts";
import type { Durability } from "./api.ts";

/** What state() has returned first; null once it has returned something else. */
const initialStates = new WeakMap<Durability, Uint8Array | null>();

/** A state that is not stored is made anew by each activation, so it must always be the same. */
export function isConstant(durability: Durability, bytes: Uint8Array): boolean {
  const known = initialStates.get(durability);
  const first = known === undefined ? encodeValue(durability.state(), true) : known;
  const isUnchanged = first !== null && Buffer.compare(first, bytes) === 0;
  initialStates.set(durability, isUnchanged ? bytes : null);
  return isUnchanged;
}

/** Migrates a stored state, and adds the fields of `initial` that it lacks. */
export function stateOf(
  { type, key }: ActorId,
  durability: Durability,
  stored: StoredActor,
  initial: unknown,
): unknown {
  const { version, migrate } = durability;
  if (stored.state === null) return initial;
  if (stored.version > version) {
    const what = `${type}/${key} was saved with version ${stored.version} of its state`;
    throw new GrapevineError("state_too_new", `${what}, but its host has ${version}; upgrade it`);
  }
  const found = decodeCopy(stored.state);
  if (found === UNDECODABLE) {
    const remedy = "restore a backup, or remove the actor with `grapevine store erase`";
    const what = `the stored state of ${type}/${key} cannot be decoded`;
    throw new GrapevineError("store_damaged", `${what}; ${remedy}`);
  }
  const isOld = stored.version < version && migrate !== undefined;
  const state = isOld ? migrate(found, stored.version) : found;
  if (
    isOld &&
    (state === undefined || typeof (state as PromiseLike<0> | null)?.then === "function")
  ) {
    throw new TypeError("migrate must return the new state, and cannot be async");
  }
  // The stored fields come first, so that they keep their order.
  return isPlainObject(state) && isPlainObject(initial)
    ? { ...state, ...initial, ...state }
    : state;
}
