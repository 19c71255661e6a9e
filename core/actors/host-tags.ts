/** What a host publishes about an actor type, as tags of its instance in the directory. */
import { GrapevineError } from "../errors.ts";
import type { ServiceKey } from "../types.ts";
import type { InstanceView } from "../view.ts";
import { isMarkKey, type Marks } from "./copies/marks.ts";
import { actorTypeOf } from "./definition.ts";
import { ACTOR_PROTOCOL } from "./wire.ts";

const PROTOCOL = "actor-protocol";
const TRACES = "traces";
const STORE = "store";
const STORE_MARK = "store-mark";
const STATE_VERSION = "state-version";

type Tags = InstanceView["tags"];

/** Of a durable type. */
export interface Storage {
  /** The identity of the store. */
  readonly store: string;
  readonly version: number;
}

/** `isCurrent`: the process that hosts the type speaks ACTOR_PROTOCOL. */
export function hostTags(isCurrent: boolean, storage: Storage | undefined): Tags {
  const tags: Record<string, string> = isCurrent ? { [PROTOCOL]: `${ACTOR_PROTOCOL}` } : {};
  if (storage === undefined) return tags;
  return { ...tags, [STORE]: storage.store, [STATE_VERSION]: `${storage.version}` };
}

/** Of a host that other hosts can ask for their marks. */
export function markTags(marks: Marks | undefined): Tags {
  return marks === undefined ? {} : { [STORE_MARK]: marks.key };
}

export function storeOf(tags: Tags): string | undefined {
  return tags[STORE];
}

export function markKeyOf(tags: Tags): string | undefined {
  const key = tags[STORE_MARK];
  return isMarkKey(key) ? key : undefined;
}

/** Of a host whose agent and process both read the traces of calls. */
export const TRACING_TAGS: Tags = { [TRACES]: "1" };

export function readsTraces({ tags }: InstanceView): boolean {
  return tags[TRACES] !== undefined;
}

export function speaksProtocol({ tags }: InstanceView): boolean {
  return tags[PROTOCOL] !== undefined;
}

export function stateVersionOf({ tags }: InstanceView): number {
  return Number(tags[STATE_VERSION]) || 0;
}

type Host = Pick<InstanceView, "id" | "tags">;

/** Hosts with different stores, or with and without one, would each have their own truth. */
export function findMismatch(
  service: ServiceKey,
  own: Host,
  others: readonly Host[],
): GrapevineError | undefined {
  const other = others.find(({ tags }) => tags[STORE] !== own.tags[STORE]);
  if (other === undefined) return undefined;
  const stores = [own, other].map(({ tags }) => tags[STORE]);
  const [ours, theirs] = stores.map((store) => (store ? `the store ${store}` : "no store"));
  const [ourId, theirId] = stores.map((store) => store?.split("@")[0]);
  const remedy = stores.includes(undefined)
    ? "stop all hosts of a type before you give it a state, or take that away"
    : ourId === theirId
      ? "one is a copy of the other; all hosts must open the same file or database"
      : "all hosts of a type need the same store, which on several machines is PostgreSQL";
  const what = `${own.id} hosts ${actorTypeOf(service)} with ${ours}, but ${other.id} with ${theirs}`;
  return new GrapevineError("store_mismatch", `${what}; ${remedy}`);
}

/** For hosts whose stores have the same identity, but not the same contents. */
export function copyMismatch(service: ServiceKey, own: string, other: string): GrapevineError {
  const what = `${own} and ${other} host ${actorTypeOf(service)}, but do not see each other's writes`;
  const why = "one store is a copy of the other, such as a snapshot or a promoted standby";
  const remedy = "all hosts must open the same file or database";
  return new GrapevineError("store_mismatch", `${what}: ${why}; ${remedy}`);
}
