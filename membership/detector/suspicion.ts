/**
 * Suspicions and their timeouts. Other accusers of the same life confirm a suspicion; the more
 * there are, the sooner it ends in a verdict (Lifeguard's LHA-Suspicion, arXiv:1707.00788 §IV-B).
 * Only a member with evidence of its own reaches a verdict; without a second accuser it must wait
 * for the maximum timeout.
 */
import type { Millis, NodeId } from "../../core/types.ts";
import { type Basis, compareLives, type Life } from "./records.ts";

/** Accusers stored per suspicion; slightly more than can shorten it. */
const ACCUSERS_MAX = 4;
/**
 * A member that others accuse, too, and that has not refuted for this many times the minimum
 * timeout is convicted even if this node still hears from it occasionally.
 */
const UNREFUTED_FACTOR = 3;
/** Confirmations by other members that reduce the timeout to its minimum. */
const CONFIRMATIONS_NEEDED = 2;

export interface OwnCase {
  readonly basis: Basis;
  readonly startedAt: Millis;
  readonly minMs: number;
  readonly maxMs: number;
  /** Other observers of the subject, which could confirm. */
  readonly otherObservers: number;
  /** Raised while this node was isolated, so not spread. */
  readonly isPrivate: boolean;
  /**
   * This node has heard from the subject since; only the missing refutation still counts against
   * it.
   */
  isHeard: boolean;
  /** Extension for stalls of this process. */
  delayedMs: number;
}

export interface Suspicion {
  readonly life: Life;
  readonly since: Millis;
  /** Other members that accuse the subject, excluding this node. */
  readonly accusers: Set<NodeId>;
  own: OwnCase | undefined;
}

export class Suspicions {
  readonly #bySlot = new Map<number, Suspicion>();
  readonly #own = new Set<number>();

  get(slot: number): Suspicion | undefined {
    return this.#bySlot.get(slot);
  }

  get size(): number {
    return this.#bySlot.size;
  }

  /** Slots that this node itself suspects. */
  own(): ReadonlySet<number> {
    return this.#own;
  }

  /** Returns the suspicion of this life of the member, replacing one of an earlier life. */
  open(slot: number, life: Life, now: Millis): Suspicion {
    const known = this.#bySlot.get(slot);
    if (known !== undefined && compareLives(known.life, life) === 0) return known;
    this.#own.delete(slot);
    const fresh: Suspicion = {
      life: { epoch: life.epoch, incarnation: life.incarnation },
      since: now,
      accusers: new Set(),
      own: undefined,
    };
    this.#bySlot.set(slot, fresh);
    return fresh;
  }

  /** True if the accuser is new and can still make a difference. */
  confirm(suspicion: Suspicion, accuser: NodeId): boolean {
    if (suspicion.accusers.size >= ACCUSERS_MAX || suspicion.accusers.has(accuser)) return false;
    suspicion.accusers.add(accuser);
    return true;
  }

  setOwn(slot: number, own: OwnCase): void {
    const suspicion = this.#bySlot.get(slot);
    if (suspicion === undefined) return;
    suspicion.own = own;
    this.#own.add(slot);
  }

  /**
   * This node heard from the subject, so it drops its accusation unless other members agree with
   * it.
   */
  onHeard(slot: number): void {
    const suspicion = this.#bySlot.get(slot);
    if (suspicion?.own === undefined) return;
    if (suspicion.accusers.size === 0 || suspicion.own.isPrivate) this.withdraw(slot);
    else suspicion.own.isHeard = true;
  }

  /** Withdraws this node's own accusation. */
  withdraw(slot: number): void {
    const suspicion = this.#bySlot.get(slot);
    if (suspicion !== undefined) suspicion.own = undefined;
    this.#own.delete(slot);
  }

  close(slot: number): void {
    this.#bySlot.delete(slot);
    this.#own.delete(slot);
  }

  /**
   * Drops accusations by others from before `before` against members that are not shown as suspect.
   */
  expire(before: Millis, isShown: (slot: number) => boolean): void {
    for (const [slot, { since, own }] of this.#bySlot) {
      if (since < before && own === undefined && !isShown(slot)) this.close(slot);
    }
  }

  /** Extends all timeouts by the duration of a stall of this process. */
  delay(ms: number): void {
    for (const slot of this.#own) {
      const own = this.#bySlot.get(slot)?.own;
      if (own !== undefined) own.delayedMs += ms;
    }
  }

  verdictAt(suspicion: Suspicion): Millis | undefined {
    const { own } = suspicion;
    if (own === undefined) return undefined;
    const shortestMs = own.isHeard ? own.minMs * UNREFUTED_FACTOR : 0;
    const timeoutMs = Math.max(shortestMs, suspicionTimeoutMs(own, suspicion.accusers.size));
    return (own.startedAt + own.delayedMs + timeoutMs) as Millis;
  }

  nextVerdictAt(): Millis | undefined {
    let next: Millis | undefined;
    for (const slot of this.#own) {
      const suspicion = this.#bySlot.get(slot);
      const at = suspicion === undefined ? undefined : this.verdictAt(suspicion);
      if (at !== undefined && (next === undefined || at < next)) next = at;
    }
    return next;
  }
}

/**
 * max(min, max - (max - min) * log(C + 1) / log(K + 1)) with C confirmations of K needed. Without
 * any confirmation it is the maximum, even if no other member could confirm.
 */
export function suspicionTimeoutMs(
  bounds: Pick<OwnCase, "minMs" | "maxMs" | "otherObservers">,
  confirmations: number,
): number {
  if (confirmations === 0) return bounds.maxMs;
  const needed = Math.max(1, Math.min(CONFIRMATIONS_NEEDED, bounds.otherObservers));
  const share = Math.log(confirmations + 1) / Math.log(needed + 1);
  return Math.max(bounds.minMs, bounds.maxMs - (bounds.maxMs - bounds.minMs) * share);
}
