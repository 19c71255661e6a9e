/** Calls of peers that arrive in a data thread, but concern the main thread: actors, and the mesh itself. */
import type { CallDone } from "../../core/link/calls.ts";
import { decodeError } from "../../core/stream/wire-error.ts";
import type { NodeId } from "../../core/types.ts";
import type { ToData, ToMain } from "./messages.ts";

export class ForwardedCalls {
  readonly #post: (message: ToMain) => void;
  readonly #certificateOf: (peer: NodeId) => Uint8Array | undefined;
  readonly #pending = new Map<number, CallDone>();
  /** What the main thread knows. */
  readonly #certificates = new Map<NodeId, Uint8Array | undefined>();
  #last = 0;

  constructor(
    post: (message: ToMain) => void,
    certificateOf: (peer: NodeId) => Uint8Array | undefined,
  ) {
    this.#post = post;
    this.#certificateOf = certificateOf;
  }

  onCall(peer: NodeId, payload: Uint8Array, deadlineLeftMs: number, respond: CallDone): void {
    this.#last += 1;
    const call = this.#last;
    this.#pending.set(call, respond);
    const known = this.#certificateOf(peer);
    const certificate = known === this.#certificates.get(peer) ? undefined : known;
    if (certificate !== undefined) this.#certificates.set(peer, certificate);
    // The payload may be part of a larger buffer, which would be copied as a whole.
    const copy = Uint8Array.from(payload);
    this.#post({ kind: "call", call, peer, certificate, payload: copy, deadlineLeftMs });
  }

  onAnswer({ call, error, reply }: Extract<ToData, { kind: "answer" }>): void {
    const respond = this.#pending.get(call);
    this.#pending.delete(call);
    if (error === undefined) respond?.(undefined, reply);
    else respond?.(decodeError(Buffer.from(error)), undefined);
  }

  /** A peer that is gone may return with another certificate. */
  forget(peer: NodeId): void {
    this.#certificates.delete(peer);
  }
}
