/** What the drivers of stores have in common. */
import type { Input, Operation, Output, StoreStatus } from "../../core/actors/store/contract.ts";
import { GrapevineError } from "../../core/errors.ts";

/** The part of a `Pool` from the package pg that a store uses. */
export interface PostgresPool {
  connect(): Promise<PostgresClient>;
}

export interface PostgresClient {
  query(text: string, values?: unknown[]): Promise<{ rows: unknown[] }>;
  release(destroy?: boolean): void;
  /** A wrapper of the client must pass on both events: a commit that is not safe yields only a notice. */
  on(event: "error" | "notice", listener: (error: Error) => void): unknown;
  off(event: "error" | "notice", listener: (error: Error) => void): unknown;
}

/** The first contents of a store that is created. */
export interface NewStore {
  readonly id: string;
  readonly status: StoreStatus;
  readonly counterpart: string;
}

/** All methods reject with a GrapevineError. */
export interface Driver {
  /** Names the store for people. It contains no password. */
  readonly name: string;
  readonly id: string;
  /** Tells the store from its copies. */
  readonly place: string;
  run<Name extends Operation>(name: Name, input: Input<Name>): Promise<Output<Name>>;
  /** Ways in which the store's setup could lose acknowledged writes. Rejects if it finds damage. */
  risks(): Promise<readonly string[]>;
  /** From now on, `page` shows the store as it is at this moment, and nothing may be written. */
  freeze(): Promise<void>;
  /** Resolves once a synchronous standby, if there is one, has all that could be read so far. */
  awaitStandby?(): Promise<void>;
  close(): Promise<void>;
}

export function missing(store: string, why: string): GrapevineError {
  const remedy = "check the location and its volume, or create a store with `grapevine store init`";
  return new GrapevineError("store_missing", `there is no store at ${store}: ${why}; ${remedy}`);
}

export function damaged(store: string, why: string): GrapevineError {
  return new GrapevineError("store_damaged", `${store} is damaged: ${why}; restore a backup`);
}

export function tooNew(store: string, format: number): GrapevineError {
  const what = `${store} has format ${format}, from a later version of Grapevine`;
  return new GrapevineError("store_unsupported", `${what}; upgrade this program`);
}
