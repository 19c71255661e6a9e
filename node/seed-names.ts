/**
 * Seeds that are given by name. A name stands for all its addresses, which may include this node's
 * own, and is resolved again and again, because hosts are replaced while the name stays.
 */
import type { Clock, CloseReason, Random, Timer } from "../core/seams.ts";
import type { Millis } from "../core/types.ts";

const RESOLVE_INTERVAL_MS = 10_000;
/** While this node has no peers, its seeds may be starting, too. */
const HURRIED_INTERVAL_MS = 2_000;
/** Addresses of one name that are dialled at a time; those that fail make room for the others. */
const ADDRESSES_MAX = 16;
const NAMES_MAX = 64;

/** The addresses of a name as HOST:PORT, or why there are none. */
export type Resolved = readonly string[] | CloseReason;

export interface SeedNamesParts {
  readonly clock: Clock;
  readonly random: Random;
  /** Calls `done` later. */
  readonly resolve: (name: string, done: (resolved: Resolved) => void) => void;
  readonly isOwn: (address: string) => boolean;
  readonly isAlone: () => boolean;
  readonly seeds: { join(address: string): void; removeSeed(address: string): void };
  /** One address of the name has answered, or all have failed. */
  readonly onOutcome: (name: string, failure: CloseReason | undefined) => void;
}

interface Name {
  /** The result of each address's last dial. */
  readonly addresses: Map<string, "pending" | "connected" | CloseReason>;
  /** Undefined while it is being resolved. */
  timer: Timer | undefined;
}

export class SeedNames {
  readonly #parts: SeedNamesParts;
  readonly #names = new Map<string, Name>();
  /** Seeds given as addresses, which stay when a name no longer has them. */
  readonly #literal = new Set<string>();

  constructor(parts: SeedNamesParts) {
    this.#parts = parts;
  }

  addAddress(address: string): void {
    this.#literal.add(address);
    this.#parts.seeds.join(address);
  }

  /** For a known name, all its addresses are dialled again. */
  addName(text: string): void {
    const known = this.#names.get(text);
    if (known === undefined && this.#names.size >= NAMES_MAX) {
      const detail = `this agent already has ${NAMES_MAX} seed names; give an address instead`;
      this.#parts.onOutcome(text, { kind: "unreachable", detail });
      return;
    }
    const name = known ?? { addresses: new Map(), timer: undefined };
    this.#names.set(text, name);
    for (const address of [...name.addresses.keys()]) this.#drop(name, address);
    if (known === undefined || known.timer !== undefined) this.#resolve(text, name);
  }

  onDialed(address: string, failure: CloseReason | undefined): void {
    for (const [text, { addresses }] of this.#names) {
      if (!addresses.has(address)) continue;
      addresses.set(address, failure ?? "connected");
      const failures = [...addresses.values()].filter((result) => typeof result !== "string");
      if (failure === undefined) this.#parts.onOutcome(text, undefined);
      else if (failures.length === addresses.size) {
        // A refusal is the one failure that waiting does not fix.
        this.#parts.onOutcome(text, failures.find(({ kind }) => kind === "rejected") ?? failure);
      }
    }
  }

  stop(): void {
    for (const { timer } of this.#names.values()) timer?.cancel();
    this.#names.clear();
  }

  #resolve(text: string, name: Name): void {
    const { clock, resolve, isAlone, onOutcome } = this.#parts;
    name.timer?.cancel();
    name.timer = undefined;
    resolve(text, (resolved) => {
      if (!this.#names.has(text)) return;
      const pauseMs = isAlone() ? HURRIED_INTERVAL_MS : RESOLVE_INTERVAL_MS;
      name.timer = clock.at((clock.now() + pauseMs) as Millis, () => this.#resolve(text, name));
      // While the resolver fails, the last addresses are the best guess.
      if (!("kind" in resolved)) this.#replace(text, name, resolved);
      else if (name.addresses.size === 0) onOutcome(text, resolved);
    });
  }

  #replace(text: string, name: Name, all: readonly string[]): void {
    const { random, isOwn, seeds, onOutcome } = this.#parts;
    const others = new Set(all.filter((address) => !isOwn(address)));
    const untried = [...others].filter((address) => !name.addresses.has(address));
    for (const [address, result] of [...name.addresses]) {
      const makesRoom = others.size > ADDRESSES_MAX && typeof result !== "string";
      if (!others.has(address) || makesRoom) this.#drop(name, address);
    }
    while (untried.length > 0 && name.addresses.size < ADDRESSES_MAX) {
      const [address = ""] = untried.splice(random.below(untried.length), 1);
      name.addresses.set(address, "pending");
      // A seed that has led to a member is not dialled again, and this name would get no outcome.
      seeds.removeSeed(address);
      seeds.join(address);
    }
    if (others.size > 0) return;
    onOutcome(text, { kind: "unreachable", detail: "it is this agent itself" });
  }

  #drop(name: Name, address: string): void {
    name.addresses.delete(address);
    const isShared = [...this.#names.values()].some(({ addresses }) => addresses.has(address));
    if (!isShared && !this.#literal.has(address)) this.#parts.seeds.removeSeed(address);
  }
}
