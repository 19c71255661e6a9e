/**
 * Ensures that every acknowledged registration can be published. A registration is validated by the
 * directory's rules, with the rest of the agent's document at its maximum size. Capacity is claimed
 * before a registration is written, so concurrent registrations cannot exceed it together.
 */
import { GrapevineError } from "../../core/errors.ts";
import {
  ACTOR_ADDRESS_CHARS_MAX,
  ACTOR_HOSTINGS_PER_AGENT_MAX,
  INSTANCES_PER_AGENT_MAX,
} from "../../core/limits.ts";
import { ROOT_SIGNED_BYTES_MAX } from "../../core/trust/certificate.ts";
import type { InstanceEntry } from "../../membership/directory/document.ts";
import { SHARDS_MAX, validateOwnContent } from "../../membership/directory/document-codec.ts";

/** If no shard has more bytes of instances, all fit, and the full check is skipped. */
const SURELY_FITTING_BYTES = 16 * 1024;
/** What a document adds to each entry, such as its health. */
const ENTRY_EXTRA_BYTES = 16;

const LABEL_VALUE = "x".repeat(255);
const LABEL_NAMES = Array.from({ length: 32 }, (_, at) => `${at}`.padStart(63, "x"));
const LARGEST_HEAD = {
  name: "x".repeat(63),
  bind: `${"x".repeat(253)}:65535`,
  link: `${"x".repeat(253)}:65535`,
  zone: "x".repeat(63),
  region: "x".repeat(63),
  labels: Object.fromEntries(LABEL_NAMES.map((name) => [name, LABEL_VALUE])),
  version: "x".repeat(64),
  certificate: new Uint8Array(ROOT_SIGNED_BYTES_MAX),
};

/** Space reserved for actor types, which are never refused for lack of space. */
const ACTOR_ENTRIES: readonly InstanceEntry[] = Array.from(
  { length: ACTOR_HOSTINGS_PER_AGENT_MAX },
  (_, at) => ({
    namespace: "x".repeat(63),
    name: `${at}`.padStart(63, "x"),
    id: "x".repeat(63),
    protocol: "actor",
    ports: [],
    address: "x".repeat(ACTOR_ADDRESS_CHARS_MAX),
    version: "",
    weight: 1,
    tags: {},
  }),
);

export interface Occupant {
  readonly key: string;
  readonly entry: InstanceEntry;
  /** Encoded size of the entry. */
  readonly entryBytes: number;
  /** Where the entry goes if the document has the most shards. */
  readonly shard: number;
}

export class Capacity {
  /** Claims of pending operations; of several for one key, the largest counts. */
  readonly #claims = new Map<string, { occupant: Occupant; holders: number }>();

  /** Throws `too_large` if `wanted` does not fit in addition to existing instances and claims. */
  claim(wanted: Occupant, held: ReadonlyMap<string, Occupant>): void {
    const { key } = wanted;
    const occupants = new Map(held);
    occupants.set(key, wanted);
    for (const [claimed, { occupant }] of this.#claims) {
      const other = occupants.get(claimed);
      if (other === undefined || other.entryBytes < occupant.entryBytes) {
        occupants.set(claimed, occupant);
      }
    }
    if (occupants.size > INSTANCES_PER_AGENT_MAX) {
      throw new GrapevineError(
        "too_large",
        `cannot register ${key}: an agent can have at most ${INSTANCES_PER_AGENT_MAX} instances`,
      );
    }
    const problem = validateOccupant(wanted, [...occupants.values()]);
    if (problem !== undefined) {
      throw new GrapevineError("too_large", `cannot register ${key}: ${problem}`);
    }
    const claim = this.#claims.get(key);
    const largest = occupants.get(key) ?? wanted;
    this.#claims.set(key, { occupant: largest, holders: (claim?.holders ?? 0) + 1 });
  }

  /** Releases a claim, after the registration has been stored or has failed. */
  release(key: string): void {
    const claim = this.#claims.get(key);
    if (claim === undefined) return;
    if (claim.holders > 1) this.#claims.set(key, { ...claim, holders: claim.holders - 1 });
    else this.#claims.delete(key);
  }
}

/** True if the instances can be published whatever else the agent's document contains. */
export function isPublishable(
  instances: readonly InstanceEntry[],
  maintenance: string | undefined,
): boolean {
  const content = { ...LARGEST_HEAD, instances: [...instances, ...ACTOR_ENTRIES] };
  const marked = maintenance === undefined ? content : { ...content, maintenance };
  return validateOwnContent(marked) === undefined;
}

function validateOccupant(wanted: Occupant, all: readonly Occupant[]): string | undefined {
  const shardBytes = new Array<number>(SHARDS_MAX).fill(0);
  for (const { shard, entryBytes } of all) {
    shardBytes[shard] = (shardBytes[shard] ?? 0) + entryBytes + ENTRY_EXTRA_BYTES;
  }
  const isSmall = Math.max(...shardBytes) <= SURELY_FITTING_BYTES;
  const entries = (isSmall ? [wanted] : all).map(({ entry }) => entry);
  const instances = isSmall ? entries : [...entries, ...ACTOR_ENTRIES];
  return validateOwnContent({ ...LARGEST_HEAD, instances });
}
