/**
 * This node's own announcement. Only this node raises its epoch and incarnation: to refute
 * accusations, to flag that it is leaving, and to supersede any announcement under its identity
 * that this process did not make. The first such announcement may come from this node's own past (a
 * restored disk). A second one with the same foreign nonce, superseding the response to the first,
 * means that another live process has the same key.
 */
import type { Signer } from "../../core/seams.ts";
import type { Millis } from "../../core/types.ts";
import {
  type Announcement,
  compareLives,
  INCARNATION_MAX,
  type Life,
  signAnnouncement,
} from "./records.ts";

/** Two announcements with the same foreign nonce within this time reveal a duplicate identity. */
const DUPLICATE_WINDOW_MS = 60_000;

export class OwnAnnouncement {
  readonly #signer: Signer;
  #current: Announcement;
  /**
   * The latest life announced by another process under this identity: a previous process or a
   * duplicate.
   */
  #foreign: Life | undefined;
  #foreignSighting: { readonly nonce: number; readonly at: Millis } | undefined;

  constructor(signer: Signer, content: Pick<Announcement, "epoch" | "nonce" | "bind">) {
    this.#signer = signer;
    const { epoch, nonce, bind } = content;
    this.#current = signAnnouncement(signer, {
      epoch,
      incarnation: 0,
      leaving: false,
      left: false,
      nonce,
      bind,
    });
  }

  get current(): Announcement {
    return this.#current;
  }

  /** Creates an announcement with another address that supersedes the current one. */
  moveTo(bind: string): Announcement {
    this.#current = { ...this.#current, bind };
    return this.raise(this.#current, this.#current);
  }

  /** Creates an announcement that supersedes both `life` and the current one. */
  raise(life: Life, flags: { readonly leaving: boolean; readonly left: boolean }): Announcement {
    const highest = compareLives(life, this.#current) > 0 ? life : this.#current;
    const isSpent = highest.incarnation + 1 >= INCARNATION_MAX;
    const { nonce, bind } = this.#current;
    this.#current = signAnnouncement(this.#signer, {
      epoch: highest.epoch + (isSpent ? 1 : 0),
      incarnation: isSpent ? 0 : highest.incarnation + 1,
      leaving: flags.leaving,
      left: flags.left,
      nonce,
      bind,
    });
    return this.#current;
  }

  /**
   * Classifies an authentic announcement with this identity and a foreign nonce that is at least as
   * new as the current one.
   */
  judgeForeign(announcement: Announcement, now: Millis): "past" | "duplicate" {
    const { epoch, incarnation } = announcement;
    if (!this.isForeign(announcement)) this.#foreign = { epoch, incarnation };
    const known = this.#foreignSighting;
    const isAgain =
      known !== undefined &&
      known.nonce === announcement.nonce &&
      now - known.at < DUPLICATE_WINDOW_MS;
    if (!isAgain) this.#foreignSighting = { nonce: announcement.nonce, at: now };
    return isAgain ? "duplicate" : "past";
  }

  /** True if another process has announced this life, or a later one, under this identity. */
  isForeign(life: Life): boolean {
    return this.#foreign !== undefined && compareLives(life, this.#foreign) <= 0;
  }
}
