/**
 * An encrypted connection, as links see it. It begins with both sides' verdicts on each other's
 * certificate. The responder sends its verdict first, so that the dialer's first message finds a
 * reader; a refusal includes the reason. Only then is the channel open for batches.
 */
import type { Socket } from "node:net";
import { BATCH_BYTES_MAX } from "../../core/link/config.ts";
import type { CloseReason, LinkChannel } from "../../core/seams.ts";
import { isNewer, readCertificate } from "../../core/trust/certificate.ts";
import type { NodeId } from "../../core/types.ts";
import { isLoopback } from "../addresses.ts";
import type { CipherStates } from "../crypto/cipher-state.ts";
import { type PeerVerdict, REFUSED_CERTIFICATES_MAX } from "../identity/peer-check.ts";
import { SealedSocket } from "./sealed-socket.ts";
import { MESSAGE, PAYLOAD_BYTES_MAX } from "./sealing.ts";

export interface SealedChannelOptions {
  readonly peer: NodeId;
  readonly dialer: boolean;
  /** The peer's. */
  readonly certificate: Uint8Array;
  /** This side's verdict on the peer's certificate. */
  readonly verdict: PeerVerdict;
  /** Checks a renewed certificate. */
  readonly check: (certificate: Uint8Array) => PeerVerdict;
  readonly onOpened: () => void;
  /** Called instead of onOpened. */
  readonly onRefused: (error: Error) => void;
  /** The batch is only valid during the call. */
  readonly onBatch: (batch: Buffer) => void;
  readonly onDrain: () => void;
  readonly onClosed: (reason: CloseReason) => void;
}

/** One side has refused the other's certificate. */
export class LinkRefused extends Error {
  readonly by: "us" | "peer";
  readonly detail: string;

  constructor(by: "us" | "peer", detail: string) {
    super(
      by === "us"
        ? `the peer's certificate is refused: ${detail}`
        : `the peer refuses this agent's certificate: ${detail}`,
    );
    this.name = "LinkRefused";
    this.by = by;
    this.detail = detail;
  }
}

/** The connection ended before both verdicts were exchanged. */
class LinkBroken extends Error {
  readonly reason: CloseReason;

  constructor(reason: CloseReason) {
    super(reason.detail);
    this.name = "LinkBroken";
    this.reason = reason;
  }
}

/** The reason that the dialer reports for a failed handshake. */
export function handshakeFailure(error: unknown): CloseReason {
  if (error instanceof LinkBroken) return error.reason;
  const message = error instanceof Error ? error.message : String(error);
  const detail = message.includes("stage 1 validation fail")
    ? `${message}: the address belongs to another trust domain or cluster, or is not a link port`
    : message;
  return { kind: "rejected", detail };
}

export class SealedChannel implements LinkChannel {
  readonly peer: NodeId;
  readonly peerAddress: string | undefined;
  readonly dialer: boolean;
  readonly #options: SealedChannelOptions;
  readonly #socket: SealedSocket;
  #certificate: Uint8Array;
  #refusedCertificates = 0;
  #phase: "settling" | "open" | "over" = "settling";
  #expiresWallMs: number;
  #parts: Buffer[] = [];
  #partBytes = 0;

  constructor(socket: Socket, states: CipherStates, options: SealedChannelOptions) {
    this.peer = options.peer;
    const address = (socket.remoteAddress ?? "").replace(/^::ffff:|%.*/g, "");
    this.peerAddress = address === "" || isLoopback(address) ? undefined : address;
    this.dialer = options.dialer;
    this.#options = options;
    this.#certificate = options.certificate;
    this.#expiresWallMs = options.verdict.ok ? options.verdict.expiresWallMs : 0;
    this.#socket = new SealedSocket(socket, states, {
      onMessage: (kind, payload) => this.#onMessage(kind, payload),
      onDrain: () => {
        if (this.#phase === "open") options.onDrain();
      },
      onGone: (reason) => this.#onGone(reason),
    });
  }

  get isOpen(): boolean {
    return this.#phase === "open";
  }

  get expiresWallMs(): number {
    return this.#expiresWallMs;
  }

  get certificate(): Uint8Array {
    return this.#certificate;
  }

  /** Sends the verdict if this side is first, then reads `rest`, which came with the handshake. */
  begin(rest: readonly Buffer[]): void {
    if (!this.dialer) this.#sendVerdict();
    this.#socket.replay(rest);
  }

  write(batch: Uint8Array): boolean {
    return this.#socket.sendBatch(batch);
  }

  close(): void {
    this.#socket.close(MESSAGE.close, "closed gracefully");
  }

  destroy(): void {
    this.#socket.destroy({ kind: "closed", detail: "dropped by this side" });
  }

  sendCertificate(certificate: Uint8Array): void {
    this.#socket.send(MESSAGE.certificate, certificate);
  }

  /** Checks the peer's certificate again, and closes the link if it is refused. */
  recheck(): void {
    const verdict = this.#options.check(this.#certificate);
    if (verdict.ok) this.#expiresWallMs = verdict.expiresWallMs;
    else this.#socket.close(MESSAGE.close, `certificate refused: ${verdict.reason}`);
  }

  #sendVerdict(): void {
    const { verdict } = this.#options;
    if (verdict.ok) {
      this.#socket.send(MESSAGE.accept, new Uint8Array(0));
      return;
    }
    this.#fail(new LinkRefused("us", verdict.reason));
    this.#socket.close(MESSAGE.refuse, verdict.reason);
  }

  #onMessage(kind: number, payload: Buffer): void {
    if (this.#phase === "over") return;
    if (this.#phase === "settling") {
      this.#onVerdict(kind, payload);
      return;
    }
    switch (kind) {
      case MESSAGE.batch:
      case MESSAGE.part:
        this.#onPart(payload, kind === MESSAGE.batch);
        return;
      case MESSAGE.certificate:
        this.#onCertificate(payload);
        return;
      default:
        this.#socket.destroy({ kind: "rejected", detail: `unexpected message kind ${kind}` });
    }
  }

  #onVerdict(kind: number, payload: Buffer): void {
    if (kind === MESSAGE.refuse) {
      this.#fail(new LinkRefused("peer", payload.toString("utf8")));
      this.#socket.destroy({ kind: "rejected", detail: "refused" });
      return;
    }
    if (kind !== MESSAGE.accept) {
      this.#fail(new Error(`message kind ${kind} before the peer's verdict`));
      this.#socket.destroy({ kind: "rejected", detail: "no verdict" });
      return;
    }
    if (this.dialer) this.#sendVerdict();
    if (!this.#options.verdict.ok) return;
    this.#phase = "open";
    this.#socket.readDirectly();
    this.#options.onOpened();
  }

  #onPart(payload: Buffer, last: boolean): void {
    if (last && this.#parts.length === 0) {
      this.#options.onBatch(payload);
      return;
    }
    this.#partBytes += payload.length;
    // Many small parts would take far more memory than their bytes.
    const isShort = !last && payload.length < PAYLOAD_BYTES_MAX;
    if (isShort || this.#partBytes > BATCH_BYTES_MAX) {
      const detail = isShort ? "a part that is not full" : "a batch that exceeds the maximum size";
      this.#socket.destroy({ kind: "rejected", detail });
      return;
    }
    this.#parts.push(Buffer.from(payload));
    if (!last) return;
    const batch = Buffer.concat(this.#parts, this.#partBytes);
    this.#parts = [];
    this.#partBytes = 0;
    this.#options.onBatch(batch);
  }

  #onCertificate(certificate: Buffer): void {
    const verdict = this.#options.check(certificate);
    // An invalid or older certificate is ignored; the accepted one stays valid until it expires.
    if (!verdict.ok) {
      this.#refusedCertificates += 1;
      if (this.#refusedCertificates < REFUSED_CERTIFICATES_MAX) return;
      this.#socket.destroy({
        kind: "rejected",
        detail: "too many of its certificates were refused",
      });
      return;
    }
    // A newer one may be shorter, and must replace the other all the same: it may have another root.
    const [offered, accepted] = [readCertificate(certificate), readCertificate(this.#certificate)];
    const isLater = offered !== undefined && accepted !== undefined && isNewer(offered, accepted);
    if (!isLater && verdict.expiresWallMs < this.#expiresWallMs) return;
    this.#certificate = Buffer.from(certificate);
    this.#expiresWallMs = verdict.expiresWallMs;
  }

  #onGone(reason: CloseReason): void {
    const wasOpen = this.#phase === "open";
    if (wasOpen) {
      this.#phase = "over";
      this.#options.onClosed(reason);
    } else this.#fail(new LinkBroken(reason));
  }

  #fail(error: Error): void {
    if (this.#phase !== "settling") return;
    this.#phase = "over";
    this.#options.onRefused(error);
  }
}
