/** A store at some distance from the nodes, which may be down, lose answers or get requests late. */
import type {
  ActorId,
  ActorStore,
  Commit,
  Done,
  Input,
  MessageRow,
  Operation,
  Output,
} from "../core/actors/store/contract.ts";
import { MemoryStore } from "../core/actors/store/memory-store.ts";
import { GrapevineError } from "../core/errors.ts";
import type { WallMillis } from "../core/types.ts";
import { Draws } from "../sim/engine/draws.ts";
import type { Lane } from "../sim/engine/lane.ts";
import type { World } from "../sim/engine/world.ts";
import type { StoreTrouble } from "../sim/faults/phrases.ts";
import { digestOf } from "../sim/network/digest.ts";
import type { ActivationRecord, CommitRecord, History, Version } from "./history.ts";
import type { Narrate } from "./story.ts";

/** What the history knows about the actors of one process. */
export interface StoreClient {
  readonly lane: Lane;
  /** The version that the last load of each actor has returned. */
  readonly loaded: Map<string, Version>;
  /** The latest activation of each actor. */
  readonly activations: ReadonlyMap<string, ActivationRecord>;
}

export interface Trouble {
  readonly how: StoreTrouble;
  /** Undefined for all. */
  readonly node: number | undefined;
}

/** One way. */
const LATENCY_US = [100, 1_500] as const;
/** After this long, a node gives up on a request. */
const SILENCE_US = [20_000, 1_500_000] as const;
/** A late request arrives this long after that. */
const LATENESS_US = [0, 4_000_000] as const;
const TROUBLED_SHARE = 0.4;
const STORE_DRAWS = 0x5707e;

export class FaultyStore {
  readonly troubles = new Set<Trouble>();
  /** Requests that their senders have given up on, and that will still arrive. */
  lateRequests = 0;
  readonly #memory: MemoryStore;
  readonly #world: World;
  readonly #history: History;
  readonly #narrate: Narrate;
  readonly #commits = new Map<number, CommitRecord>();
  #erasures = 0;

  constructor(world: World, wall: () => number, history: History, narrate: Narrate) {
    const clock = { wall: () => wall() as WallMillis };
    this.#memory = new MemoryStore({ clock, later: queueMicrotask });
    this.#world = world;
    this.#history = history;
    this.#narrate = narrate;
  }

  /** The operations without the network. */
  get tables(): MemoryStore["tables"] {
    return this.#memory.tables;
  }

  messages(): MessageRow[] {
    return this.tables.page({ table: "messages", limit: Infinity }) as MessageRow[];
  }

  erase(actor: ActorId): void {
    this.#erasures += 1;
    this.tables.erase({ ...actor, token: this.#erasures });
    this.#history.onErased(labelOf(actor));
    this.#narrate(() => `${labelOf(actor)} is erased`, labelOf(actor));
  }

  connect(client: StoreClient): ActorStore {
    let requests = 0;
    return {
      identity: this.#memory.identity,
      request: (name, input, done) => {
        requests += 1;
        const draws = new Draws(this.#world.seed, STORE_DRAWS, client.lane.id, requests);
        if (!client.lane.isOver) this.#send(client, draws, name, input, done);
      },
    };
  }

  #send<Name extends Operation>(
    client: StoreClient,
    draws: Draws,
    name: Name,
    input: Input<Name>,
    done: Done<Output<Name>>,
  ): void {
    const world = this.#world;
    const { lane } = client;
    const digest = name === "commit" ? this.#onCommits(client, input as Input<"commit">) : 0;
    const reply = (delayUs: number, run: () => void) =>
      world.plan(world.now + delayUs, lane, "socket", run);
    const fail = (delayUs: number, why: string, saved: "no" | "unknown") =>
      reply(delayUs, () => done(new GrapevineError("store_unavailable", why, { saved })));
    const trouble = this.#troubleOf(lane.host, draws);
    let delayUs = draws.between(...LATENCY_US);
    if (trouble === "down") {
      fail(delayUs, "the store refuses connections", "no");
      return;
    }
    if (trouble !== undefined) {
      const silenceUs = draws.between(...SILENCE_US);
      fail(silenceUs, "the store did not answer", "unknown");
      if (trouble === "late") delayUs = silenceUs + draws.between(...LATENESS_US);
    }
    const isLateCommit = trouble === "late" && name === "commit";
    if (isLateCommit) this.lateRequests += 1;
    const arrive = () => {
      if (isLateCommit) this.lateRequests -= 1;
      const { output, onAnswered } = this.#perform(client, name, input, trouble);
      if (trouble !== undefined) return;
      reply(draws.between(...LATENCY_US), () => {
        onAnswered?.();
        done(output as Output<Name>);
      });
    };
    world.plan(world.now + delayUs, undefined, "socket", arrive, digest);
  }

  #troubleOf(host: number, draws: Draws): StoreTrouble | undefined {
    for (const { how, node = host } of this.troubles) {
      if (node === host && (how === "down" || draws.chance(TROUBLED_SHARE))) return how;
    }
    return undefined;
  }

  /** Returns a digest of the states. */
  #onCommits({ activations }: StoreClient, commits: readonly Commit[]): number {
    let digest = 0;
    for (const commit of commits) {
      if (commit.state !== null) digest ^= digestOf(commit.state);
      const activation = activations.get(labelOf(commit));
      if (this.#commits.has(commit.token) || activation === undefined) continue;
      this.#commits.set(commit.token, this.#history.onCommitSent(activation));
    }
    return digest >>> 0;
  }

  #perform(client: StoreClient, name: Operation, input: unknown, trouble?: StoreTrouble) {
    // Receipts and tokens outlive any request. With a date that jumps, a sweep would break that.
    const output = name === "sweep" ? 0 : this.#memory.perform(name, input as never);
    if (name === "commit") {
      for (const [at, commit] of (input as Input<"commit">).entries()) {
        this.#onVerdict(commit, (output as Output<"commit">)[at] === true, trouble);
      }
    }
    if (name !== "load") return { output };
    const actors = (input as Input<"load">).map(labelOf);
    const versions = actors.map((actor) => [actor, this.#history.current(actor)] as const);
    const onAnswered = () => {
      for (const [actor, version] of versions) client.loaded.set(actor, version);
    };
    return { output, onAnswered };
  }

  #onVerdict(commit: Commit, isStored: boolean, trouble: StoreTrouble | undefined): void {
    const record = this.#commits.get(commit.token) as CommitRecord;
    if (!isStored || trouble !== undefined) {
      const what = `the store ${isStored ? "saves" : "refuses"} ${record.version.origin}`;
      const why = trouble === "late" ? ", which arrives late" : ", and its answer is lost";
      const again = record.isStored && !isStored ? " as a repetition" : "";
      this.#narrate(() => what + again + (trouble === undefined ? "" : why), record.actor);
    }
    if (isStored) this.#history.onCommitStored(record, commit);
  }
}

export function labelOf({ type, key }: ActorId): string {
  return `${type}/${key}`;
}
