/**
 * The outcome of each handshake. Inbound connections that end before theirs is done are reported, the
 * first few of each interval individually.
 */
import type { Socket } from "node:net";
import type { Connection, MessageStream } from "@libp2p/interface";
import type { CloseReason } from "../../core/seams.ts";
import type { NodeId } from "../../core/types.ts";
import { fromMultiaddrText, plainHost } from "../addresses.ts";
import { DIAL_BACK_REFUSAL } from "../identity/dial-back.ts";
import type { ControlEvent } from "./contract.ts";
import type { ProvedPeer } from "./secure-channel.ts";

/** Failures reported individually per interval; the rest are counted. */
const REPORTED_MAX = 20;

export interface SocketEnds {
  readonly local: string;
  readonly remote: string;
}

export class Handshakes {
  readonly #report: (event: ControlEvent) => void;
  /** Keyed by the timeline, the only object shared by the raw and the upgraded connection. */
  readonly #proved = new WeakMap<object, ProvedPeer>();
  readonly #ends = new WeakMap<object, SocketEnds>();
  readonly #failures = new WeakMap<object, { peer: NodeId | undefined; reason: CloseReason }>();
  readonly #sockets = new WeakMap<object, Socket | undefined>();
  readonly #answered = new WeakSet<object>();
  #counted = 0;
  #reported = 0;
  #stopped = false;

  constructor(report: (event: ControlEvent) => void) {
    this.#report = report;
  }

  onProved(connection: MessageStream, proved: ProvedPeer): void {
    this.#proved.set(connection.timeline, proved);
  }

  /** The connection was for a question, and ends without a handshake. */
  onAnswered(connection: MessageStream): void {
    this.#answered.add(connection.timeline);
  }

  onFailed(connection: MessageStream, peer: NodeId | undefined, reason: CloseReason): void {
    this.#failures.set(connection.timeline, { peer, reason });
  }

  provedBy(connection: Connection): (ProvedPeer & { readonly ends: SocketEnds }) | undefined {
    const [proved, ends] = [
      this.#proved.get(connection.timeline),
      this.#ends.get(connection.timeline),
    ];
    return proved === undefined || ends === undefined ? undefined : { ...proved, ends };
  }

  socketOf(connection: Connection): Socket | undefined {
    return this.#sockets.get(connection.timeline);
  }

  watch(connection: MessageStream): void {
    // libp2p does not tell the local address of a connection.
    const socket = Reflect.get(connection, "socket") as Socket | undefined;
    this.#sockets.set(connection.timeline, socket);
    const { localAddress = "", remoteAddress = "" } = socket ?? {};
    this.#ends.set(connection.timeline, {
      local: plainHost(localAddress),
      remote: plainHost(remoteAddress),
    });
    if (connection.direction !== "inbound") return;
    connection.addEventListener("close", (event) => {
      // Wait: the pending handshake learns of the end later in this turn.
      setImmediate(() => this.#onClosed(connection, event.error));
    });
  }

  /** Ends an interval: reports how many failures were not reported individually. */
  reportRest(): void {
    const count = this.#counted - this.#reported;
    if (count > 0) this.#report({ kind: "handshakes_failed", count });
    this.#counted = 0;
    this.#reported = 0;
  }

  stop(): void {
    this.#stopped = true;
  }

  #onClosed(connection: MessageStream, error: Error | undefined): void {
    if (this.#stopped || this.#proved.has(connection.timeline)) return;
    if (this.#answered.has(connection.timeline)) return;
    const known = this.#failures.get(connection.timeline);
    if (known?.reason.refusal === DIAL_BACK_REFUSAL) return;
    this.#counted += 1;
    if (this.#reported >= REPORTED_MAX) return;
    this.#reported += 1;
    const why = error?.message ?? "it closed without an error";
    this.#report({
      kind: "handshake_failed",
      address: remoteOf(connection),
      peer: known?.peer,
      reason: known?.reason ?? { kind: "rejected", detail: `not a Grapevine agent: ${why}` },
    });
  }
}

/** HOST:PORT of the other side. */
export function remoteOf(connection: object): string {
  const { remoteAddr } = connection as Partial<Pick<Connection, "remoteAddr">>;
  const text = remoteAddr?.toString() ?? "";
  return fromMultiaddrText(text) ?? text;
}
