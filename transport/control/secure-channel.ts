/**
 * The Noise handshake of the control plane, as a libp2p connection encrypter. The node certificate
 * is in the extension of the handshake and the trust domain in its prologue. In Noise's XX pattern,
 * the responder receives the dialer's certificate when the dialer already considers itself
 * connected. So both sides send a verdict after the handshake (u16 length | 0 accepted, 1 refused |
 * reason in UTF-8) and wait for that of the other. Both learn the reason of a refusal, and higher
 * layers see only connections that both sides have accepted.
 */
import type {
  ConnectionEncrypter,
  MessageStream,
  SecureConnectionOptions,
  SecuredConnection,
  StreamCloseEvent,
  StreamMessageEvent,
} from "@libp2p/interface";
import { type ICryptoInterface, noise } from "@libp2p/noise";
import { internalize } from "../../core/collections/internalize.ts";
import { CERTIFICATE_BYTES_MAX } from "../../core/trust/certificate.ts";
import type { NodeId } from "../../core/types.ts";
import { DIAL_BACK_REFUSAL } from "../identity/dial-back.ts";
import type { PeerCheck, PeerVerdict } from "../identity/peer-check.ts";
import { HandshakeFailure, reasonOf } from "./reasons.ts";

const ACCEPTED = 0;
const REFUSED = 1;
const VERDICT_BYTES_MAX = 1024;
/** Time for a refused peer to read the reason. */
const REFUSAL_LINGER_MS = 1_000;

/** An authenticated peer. */
export interface ProvedPeer {
  readonly peer: NodeId;
  readonly certificate: Uint8Array;
  readonly expiresWallMs: number;
}

export interface SecureChannelOptions {
  readonly self: NodeId;
  readonly trustDomain: string;
  readonly crypto: ICryptoInterface;
  /** Returns this node's certificate for a new handshake. */
  readonly certificate: () => Uint8Array;
  readonly check: PeerCheck;
  /** The peer expected by the dial with this abort signal; undefined for any. */
  readonly expected: (signal: AbortSignal | undefined) => NodeId | undefined;
  /** Whether the dial with this abort signal only tests an address. */
  readonly isTest?: (signal: AbortSignal | undefined) => boolean;
  /** Called after each successful handshake. */
  readonly onProved: (connection: MessageStream, proved: ProvedPeer) => void;
  /** Called after each failed handshake. */
  readonly onFailed: (
    connection: MessageStream,
    peer: NodeId | undefined,
    failure: HandshakeFailure,
    signal: AbortSignal | undefined,
  ) => void;
}

type NoiseFactory = ReturnType<typeof noise>;
type NoiseComponents = Parameters<NoiseFactory>[0];
type Noise = ReturnType<NoiseFactory>;

export function secureChannel(
  options: SecureChannelOptions,
): (components: NoiseComponents) => ConnectionEncrypter {
  return (components) => new SecureChannel(components, options);
}

class SecureChannel implements ConnectionEncrypter {
  readonly protocol = "/grapevine/noise/1";
  readonly #components: NoiseComponents;
  readonly #options: SecureChannelOptions;
  #noise: Noise | undefined;
  #noiseCertificate: Uint8Array | undefined;

  constructor(components: NoiseComponents, options: SecureChannelOptions) {
    this.#components = components;
    this.#options = options;
  }

  secureOutbound(
    connection: MessageStream,
    options?: SecureConnectionOptions,
  ): Promise<SecuredConnection> {
    return this.#secure(connection, options, true);
  }

  secureInbound(
    connection: MessageStream,
    options?: SecureConnectionOptions,
  ): Promise<SecuredConnection> {
    return this.#secure(connection, options, false);
  }

  async #secure(
    connection: MessageStream,
    options: SecureConnectionOptions | undefined,
    dialer: boolean,
  ): Promise<SecuredConnection> {
    const signal = options?.signal;
    let peer: NodeId | undefined;
    try {
      const secured = await this.#handshake(connection, options, dialer);
      peer = internalize(secured.remotePeer.toString() as NodeId);
      const certificate = secured.remoteExtensions?.webtransportCerthashes[0];
      const expiresWallMs = await this.#exchangeVerdicts(
        secured.connection,
        peer,
        certificate,
        signal,
      );
      this.#options.onProved(connection, {
        peer,
        certificate: certificate ?? new Uint8Array(0),
        expiresWallMs,
      });
      return secured;
    } catch (error) {
      const failure =
        error instanceof HandshakeFailure
          ? error
          : new HandshakeFailure(reasonOf(error, "rejected"));
      this.#options.onFailed(connection, peer, failure, signal);
      throw failure;
    }
  }

  async #handshake(
    connection: MessageStream,
    options: SecureConnectionOptions | undefined,
    dialer: boolean,
  ) {
    const inner = this.#inner();
    try {
      return await (dialer
        ? inner.secureOutbound(connection, options)
        : inner.secureInbound(connection, options));
    } catch (error) {
      const { kind, detail } = reasonOf(error, "rejected");
      if (options?.signal?.aborted === true) {
        throw new HandshakeFailure({ kind: "timeout", detail: "the handshake took too long" });
      }
      if (kind === "timeout") throw error;
      // A dialer that disconnects at this point rejected the response, but cannot report why.
      if (!dialer && kind === "reset") {
        throw new HandshakeFailure({
          kind: "rejected",
          detail:
            "the dialer aborted the handshake: it may belong to another trust domain or cluster " +
            `than "${this.#options.trustDomain}" (${detail})`,
        });
      }
      if (kind === "reset") {
        throw new HandshakeFailure({
          kind,
          detail: `the peer aborted the handshake (${detail})`,
        });
      }
      const refusal = `it belongs to another trust domain or cluster than "${this.#options.trustDomain}"`;
      throw new HandshakeFailure({
        kind: "rejected",
        detail:
          "the peer belongs to another trust domain or cluster than " +
          `"${this.#options.trustDomain}", or is not a Grapevine agent (${detail})`,
        refusal,
      });
    }
  }

  /** Noise receives the certificate on creation, so a renewed one needs a new instance. */
  #inner(): Noise {
    const certificate = this.#options.certificate();
    if (this.#noise === undefined || certificate !== this.#noiseCertificate) {
      const { crypto, trustDomain } = this.#options;
      this.#noiseCertificate = certificate;
      this.#noise = noise({
        crypto,
        prologueBytes: new TextEncoder().encode(`grapevine/control/1/${trustDomain}`),
        extensions: { webtransportCerthashes: [certificate] },
      })(this.#components);
    }
    return this.#noise;
  }

  /** Returns when the peer's certificate expires; throws if either side refuses the other. */
  async #exchangeVerdicts(
    stream: MessageStream,
    peer: NodeId,
    certificate: Uint8Array | undefined,
    signal: AbortSignal | undefined,
  ): Promise<number> {
    const own = this.#judge(peer, certificate, signal);
    stream.send(encodeVerdict(own.ok ? undefined : own.reason));
    if (!own.ok) {
      // Give the peer time to read our verdict, unless it has refused as well.
      const theirs = await readVerdict(stream, signal).catch(() => undefined);
      if (theirs === undefined) await closedWithin(stream, REFUSAL_LINGER_MS);
      const detail = `this agent refused ${peer}: ${own.reason}`;
      throw new HandshakeFailure({
        kind: "rejected",
        detail,
        ...(theirs === undefined ? {} : { refusal: theirs }),
      });
    }
    const theirs = await readVerdict(stream, signal);
    if (theirs !== undefined) {
      throw new HandshakeFailure({
        kind: "rejected",
        detail: `${peer} refused this agent: ${theirs}`,
        refusal: theirs,
      });
    }
    return own.expiresWallMs;
  }

  #judge(
    peer: NodeId,
    certificate: Uint8Array | undefined,
    signal: AbortSignal | undefined,
  ): PeerVerdict {
    if (this.#options.isTest?.(signal) === true) return { ok: false, reason: DIAL_BACK_REFUSAL };
    const expected = this.#options.expected(signal);
    if (peer === this.#options.self) return { ok: false, reason: "it is this agent itself" };
    if (expected !== undefined && expected !== peer) {
      return { ok: false, reason: `the agent expected at this address is ${expected}` };
    }
    if (certificate === undefined || certificate.length > CERTIFICATE_BYTES_MAX) {
      return { ok: false, reason: "it sent no certificate" };
    }
    return this.#options.check(peer, certificate);
  }
}

function encodeVerdict(refusal: string | undefined): Uint8Array {
  const reason = new TextEncoder().encode(refusal ?? "").subarray(0, VERDICT_BYTES_MAX - 1);
  const verdict = new Uint8Array(3 + reason.length);
  new DataView(verdict.buffer).setUint16(0, 1 + reason.length);
  verdict[2] = refusal === undefined ? ACCEPTED : REFUSED;
  verdict.set(reason, 3);
  return verdict;
}

/**
 * The peer's reason for a refusal; undefined if it accepts. Data after the verdict stays unread.
 */
function readVerdict(
  stream: MessageStream,
  signal: AbortSignal | undefined,
): Promise<string | undefined> {
  return new Promise((resolve, reject) => {
    let read: Uint8Array = new Uint8Array(0);
    const settle = (act: () => void) => {
      stream.removeEventListener("message", onMessage);
      stream.removeEventListener("close", onClose);
      signal?.removeEventListener("abort", onAbort);
      act();
    };
    const fail = (kind: "timeout" | "reset" | "rejected", detail: string) =>
      settle(() => reject(new HandshakeFailure({ kind, detail })));
    const onMessage = (event: StreamMessageEvent) => {
      read = Buffer.concat([read, event.data.subarray()]);
      if (read.length < 2) return;
      const length = new DataView(read.buffer, read.byteOffset).getUint16(0);
      if (length < 1 || length > VERDICT_BYTES_MAX) {
        fail("rejected", "the peer sent a malformed verdict");
        return;
      }
      if (read.length < 2 + length) return;
      const refusal = new TextDecoder().decode(read.subarray(3, 2 + length));
      const accepted = read[2] === ACCEPTED;
      settle(() => {
        try {
          if (read.length > 2 + length) stream.unshift(read.subarray(2 + length));
          resolve(accepted ? undefined : refusal);
        } catch (error) {
          reject(error);
        }
      });
    };
    const onClose = (event: StreamCloseEvent) =>
      fail(
        "reset",
        "the peer closed the connection before accepting " +
          `(${event.error?.message ?? "no reason given"})`,
      );
    const onAbort = () => fail("timeout", "the handshake took too long");
    stream.addEventListener("message", onMessage);
    stream.addEventListener("close", onClose);
    signal?.addEventListener("abort", onAbort);
    if (signal?.aborted === true) onAbort();
    else if (stream.status !== "open")
      fail("reset", "the peer closed the connection before accepting");
  });
}

function closedWithin(stream: MessageStream, ms: number): Promise<void> {
  if (stream.status !== "open") return Promise.resolve();
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, ms);
    stream.addEventListener("close", () => {
      clearTimeout(timer);
      resolve();
    });
  });
}
