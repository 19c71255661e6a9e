/**
 * The policy objects of the mesh. For each object it keeps every version that no other version
 * replaces: usually one, several after concurrent edits. Which one is in force is a pure function
 * of the set, so all agents agree in whatever order the versions arrive.
 */
import type { PolicyKey } from "../../core/policy.ts";
import { sha256, toHex } from "../../core/trust/sha256.ts";
import type { WallMillis } from "../../core/types.ts";
import { isStorable, type PolicyUsage } from "./policy-limits.ts";
import { ANCESTORS_MAX, type PolicyStatement } from "./statement.ts";

/** Concurrent versions kept per object. */
const POLICY_VERSIONS_MAX = 8;
/**
 * Deletions are kept this long, so that an agent that was disconnected cannot bring the object
 * back.
 */
const DELETION_KEPT_MS = 90 * 86_400_000;

export type PolicyNovelty = "new" | "known" | "replaced" | "full";

export class PolicyStore {
  /** By keyOf; the version in force comes first. */
  readonly #versions = new Map<string, readonly PolicyStatement[]>();
  readonly #byHash = new Map<string, PolicyStatement>();
  #bytes = 0;
  #objects = 0;
  #root: string | undefined;

  /** Number of statements. */
  get size(): number {
    return this.#byHash.size;
  }

  get usage(): PolicyUsage {
    return { objects: this.#objects, names: this.#versions.size, bytes: this.#bytes };
  }

  /** What the usage would be with these statements, each of which replaces all of its object. */
  usageWith(statements: readonly PolicyStatement[]): PolicyUsage {
    let { objects, names, bytes } = this.usage;
    for (const statement of new Map(statements.map((each) => [keyOf(each), each])).values()) {
      const versions = this.versions(statement);
      objects += Number(isLive([statement])) - Number(isLive(versions));
      names += Number(versions.length === 0);
      bytes += bytesOf([statement]) - bytesOf(versions);
    }
    return { objects, names, bytes };
  }

  find(hash: string): PolicyStatement | undefined {
    return this.#byHash.get(hash);
  }

  hashes(): IterableIterator<string> {
    return this.#byHash.keys();
  }

  /** All versions of an object, the one in force first. */
  versions(key: PolicyKey): readonly PolicyStatement[] {
    return this.#versions.get(keyOf(key)) ?? [];
  }

  /** One list per object that is not deleted, with the version in force first. */
  *objects(): IterableIterator<readonly PolicyStatement[]> {
    for (const versions of this.#versions.values()) {
      if (versions[0]?.object !== null) yield versions;
    }
  }

  /** Equal on two agents if and only if they store the same statements. */
  root(): string {
    this.#root ??= toHex(
      sha256(new TextEncoder().encode([...this.#byHash.keys()].sort().join())).subarray(0, 16),
    );
    return this.#root;
  }

  noveltyOf(statement: PolicyStatement): PolicyNovelty {
    if (this.#byHash.has(statement.hash)) return "known";
    const versions = this.versions(statement);
    if (versions.some((version) => replaces(version, statement))) return "replaced";
    const next = merged(versions, statement);
    if (!next.includes(statement)) return "replaced";
    const [more, moreBytes] = [next.length - versions.length, bytesOf(next) - bytesOf(versions)];
    const isGrowing = more > 0 || moreBytes > 0;
    return isGrowing && !isStorable(this.size + more, this.#bytes + moreBytes) ? "full" : "new";
  }

  /** Stores a new statement and returns those that it replaces. */
  put(statement: PolicyStatement): readonly PolicyStatement[] {
    const previous = this.versions(statement);
    const versions = merged(previous, statement);
    const replaced = previous.filter((version) => !versions.includes(version));
    this.#versions.set(keyOf(statement), versions);
    this.#byHash.set(statement.hash, statement);
    this.#bytes += bytesOf([statement]);
    this.#objects += Number(isLive(versions)) - Number(isLive(previous));
    this.#forget(replaced);
    this.#root = undefined;
    return replaced;
  }

  /** Drops deletions that are old enough to have reached every agent. */
  expire(wall: WallMillis): readonly PolicyStatement[] {
    const expired: PolicyStatement[] = [];
    for (const [key, versions] of this.#versions) {
      const isOver = versions.every(
        ({ object, acceptedAt }) => object === null && acceptedAt + DELETION_KEPT_MS < wall,
      );
      if (!isOver) continue;
      this.#versions.delete(key);
      expired.push(...versions);
    }
    this.#forget(expired);
    return expired;
  }

  #forget(statements: readonly PolicyStatement[]): void {
    if (statements.length === 0) return;
    for (const { hash } of statements) this.#byHash.delete(hash);
    this.#bytes -= bytesOf(statements);
    this.#root = undefined;
  }
}

export function keyOf({ group, kind, namespace, name }: PolicyKey): string {
  return `${group}/${kind}/${namespace}/${name}`;
}

function isLive([current]: readonly PolicyStatement[]): boolean {
  return current !== undefined && current.object !== null;
}

/** Deletions are small, and limited by their number. */
function bytesOf(statements: readonly PolicyStatement[]): number {
  return statements.reduce((sum, { object, message }) => sum + (object ? message.length : 0), 0);
}

/** The versions that remain after adding `statement`. */
function merged(
  versions: readonly PolicyStatement[],
  statement: PolicyStatement,
): readonly PolicyStatement[] {
  return [...versions.filter((version) => !replaces(statement, version)), statement]
    .sort(compareVersions)
    .slice(0, POLICY_VERSIONS_MAX);
}

function replaces(later: PolicyStatement, earlier: PolicyStatement): boolean {
  return later.basis.includes(earlier.hash) || later.revision >= earlier.revision + ANCESTORS_MAX;
}

/** Edits win over concurrent deletions; otherwise the version with more edits behind it wins. */
function compareVersions(one: PolicyStatement, other: PolicyStatement): number {
  const isDeleted = (one.object === null ? 1 : 0) - (other.object === null ? 1 : 0);
  if (isDeleted !== 0) return isDeleted;
  if (one.revision !== other.revision) return other.revision - one.revision;
  return one.hash < other.hash ? -1 : 1;
}
