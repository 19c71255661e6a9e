/**
 * The earlier versions of policy objects. Each is the signed statement as it was in force, in a file
 * of its own, so `state.db` keeps the format that every release reads. A statement names the
 * versions that it replaces: that list is the history, and this class only holds their contents.
 */
import { isDeepStrictEqual } from "node:util";
import type { PolicyKey } from "../../core/policy.ts";
import { keyOf, type PolicyStore } from "../../membership/policies/policy-store.ts";
import { type PolicyStatement, readPolicy } from "../../membership/policies/statement.ts";
import type { FileFolder } from "../../transport/storage/file-folder.ts";
import { isSecret } from "./changes.ts";

/** Per object, including the one in force. */
export const HISTORY_VERSIONS_MAX = 20;
const HISTORY_BYTES_MAX = 16 * 1024 * 1024;
/** A file takes at least one block of the disk. */
const FILE_BYTES_MIN = 4_096;
const SUFFIX = ".v1";

/** Another version of an object has come into force on this agent. */
export interface Succession {
  readonly current: PolicyStatement;
  /** Undefined if this agent did not know the object. */
  readonly former: PolicyStatement | undefined;
}

interface Kept {
  readonly key: string;
  readonly bytes: number;
}

export class PolicyHistory {
  readonly #store: PolicyStore;
  readonly #folder: FileFolder;
  readonly #bytesMax: number;
  /** What the store held before its latest change, by keyOf. */
  readonly #known = new Map<string, readonly PolicyStatement[]>();
  /** By hash, in the order in which they were replaced. Read from the folder when first needed. */
  #kept: Map<string, Kept> | undefined;
  readonly #hashesByKey = new Map<string, Set<string>>();
  #bytes = 0;

  constructor(store: PolicyStore, folder: FileFolder, bytesMax = HISTORY_BYTES_MAX) {
    this.#store = store;
    this.#folder = folder;
    this.#bytesMax = bytesMax;
  }

  /** Takes note of what the store has restored, and returns the versions in force; later, nothing. */
  adopt(): readonly PolicyStatement[] {
    if (this.#known.size > 0) return [];
    for (const hash of this.#store.hashes()) {
      const statement = this.#store.find(hash) as PolicyStatement;
      this.#known.set(keyOf(statement), this.#store.versions(statement));
    }
    return [...this.#known.values()].flatMap(([current]) => current ?? []);
  }

  /** The store has taken a statement. Undefined if the same version stays in force. */
  onStored(statement: PolicyStatement): Succession | undefined {
    const before = this.#known.get(keyOf(statement)) ?? [];
    const versions = this.#store.versions(statement);
    this.#known.set(keyOf(statement), versions);
    for (const version of before) if (!versions.includes(version)) this.keep(version);
    const [[former], [current]] = [before, versions];
    return current === undefined || current === former ? undefined : { current, former };
  }

  /** Forgets objects whose deletion the store has dropped. */
  sweep(): void {
    for (const [key, [version]] of this.#known) {
      if (version === undefined || this.#store.versions(version).length > 0) continue;
      this.#known.delete(key);
      this.#load();
      for (const hash of this.#hashesByKey.get(key) ?? []) this.#drop(hash);
    }
  }

  /** The version in force, those in conflict with it, then the replaced ones, the newest first. */
  versions(key: PolicyKey): readonly PolicyStatement[] {
    const replaced = this.#ancestors(key).flatMap((hash) => this.find(hash) ?? []);
    replaced.sort((one, other) => other.revision - one.revision);
    return [...this.#store.versions(key), ...replaced];
  }

  /** Hashes of versions that this agent never saw, or had no room for. */
  missing(key: PolicyKey): readonly string[] {
    const kept = this.#load();
    return isSecret(key) ? [] : this.#ancestors(key).filter((hash) => !kept.has(hash));
  }

  /** A replaced version. */
  find(hash: string): PolicyStatement | undefined {
    if (!this.#load().has(hash)) return undefined;
    const statement = this.#read(hash + SUFFIX);
    if (statement === undefined) this.#drop(hash);
    return statement;
  }

  /** Secrets are not kept: whoever replaces or deletes a private key wants it gone. */
  keep(statement: PolicyStatement): void {
    const kept = this.#load();
    if (isSecret(statement) || kept.has(statement.hash)) return;
    this.#note(kept, statement);
    this.#folder.write(statement.hash + SUFFIX, statement.message);
    const wanted = this.#ancestors(statement);
    for (const hash of this.#hashesByKey.get(keyOf(statement)) ?? []) {
      if (!wanted.includes(hash)) this.#drop(hash);
    }
    for (const hash of kept.keys()) {
      if (this.#bytes <= this.#bytesMax) break;
      this.#drop(hash);
    }
  }

  #ancestors(key: PolicyKey): readonly string[] {
    const versions = this.#store.versions(key);
    const hashes = new Set(versions.flatMap(({ basis }) => basis));
    return [...hashes].slice(0, HISTORY_VERSIONS_MAX - versions.length);
  }

  #load(): Map<string, Kept> {
    if (this.#kept !== undefined) return this.#kept;
    const kept = new Map<string, Kept>();
    // Files with another suffix belong to a later release.
    for (const { name } of this.#folder.entries().filter((each) => each.name.endsWith(SUFFIX))) {
      const statement = this.#read(name);
      if (statement !== undefined) this.#note(kept, statement);
    }
    this.#kept = kept;
    return kept;
  }

  #read(name: string): PolicyStatement | undefined {
    const statement = readPolicy(this.#folder.read(name) ?? new Uint8Array());
    const isWhole = typeof statement !== "string" && statement.hash + SUFFIX === name;
    return isWhole ? statement : undefined;
  }

  #note(kept: Map<string, Kept>, statement: PolicyStatement): void {
    const [key, bytes] = [keyOf(statement), Math.max(FILE_BYTES_MIN, statement.message.length)];
    kept.set(statement.hash, { key, bytes });
    this.#hashesByKey.set(key, (this.#hashesByKey.get(key) ?? new Set()).add(statement.hash));
    this.#bytes += bytes;
  }

  #drop(hash: string): void {
    const { key, bytes } = this.#load().get(hash) as Kept;
    this.#load().delete(hash);
    this.#bytes -= bytes;
    const siblings = this.#hashesByKey.get(key);
    if (siblings?.delete(hash) === true && siblings.size === 0) this.#hashesByKey.delete(key);
    this.#folder.remove(hash + SUFFIX);
  }
}

/** What a version did to its object. `former`: the version before it, if that is known. */
export function changeBy(
  { object, generation, createdAt, signedAt }: PolicyStatement,
  former: PolicyStatement | undefined,
): "created" | "changed" | "deleted" {
  if (object === null) return "deleted";
  const isFirst = generation === 1 && createdAt === signedAt;
  return isFirst || former?.object === null ? "created" : "changed";
}

/** Whether two versions say the same; a missing one is like a deletion. */
export function isSameContent(
  one: PolicyStatement | undefined,
  other: PolicyStatement | undefined,
): boolean {
  return isDeepStrictEqual(one?.object ?? null, other?.object ?? null);
}
