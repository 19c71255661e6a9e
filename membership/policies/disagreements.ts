/** Notices a peer that is offered a policy again and again, but does not take it. */
import type { Millis, NodeId } from "../../core/types.ts";

const PATIENCE_MS = 30_000;
const REMINDER_MS = 600_000;

export class Disagreements {
  /** One statement that each peer lacks stands for all of them. */
  readonly #lacked = new Map<NodeId, { readonly hash: string; complainAt: number }>();

  /** Takes the hashes that a peer lacks. Returns a complaint when one is due. */
  note(peer: NodeId, lacking: readonly string[], now: Millis): string | undefined {
    const known = this.#lacked.get(peer);
    const [hash] = lacking;
    if (known === undefined || !lacking.includes(known.hash)) {
      if (hash === undefined) this.forget(peer);
      else this.#lacked.set(peer, { hash, complainAt: now + PATIENCE_MS });
      return undefined;
    }
    if (now < known.complainAt) return undefined;
    known.complainAt = now + REMINDER_MS;
    return (
      `agent ${peer} does not take ${lacking.length} of the changes to policies, so it enforces ` +
      "other ones; read its log, and upgrade it if it runs an older release"
    );
  }

  forget(peer: NodeId): void {
    this.#lacked.delete(peer);
  }
}
