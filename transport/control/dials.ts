/** Dials of control connections: each gives one connection, or one reason why there is none. */
import type { Connection } from "@libp2p/interface";
import { CONTROL_DIALS_MAX } from "../../core/limits.ts";
import type { CloseReason } from "../../core/seams.ts";
import type { NodeId } from "../../core/types.ts";
import { isLoopback, parseHostPort } from "../addresses.ts";
import type { ControlNode } from "./node.ts";
import { type HandshakeFailure, reasonOf } from "./reasons.ts";

const DIAL_MS_MAX = 5_000;

interface Dial {
  readonly abort: AbortController;
  readonly expect: NodeId | undefined;
  /** Set for a test: receives the peer that has answered. */
  readonly onAnswer: ((peer: NodeId) => void) | undefined;
  failure: HandshakeFailure | undefined;
}

export class Dials {
  readonly #isDev: boolean;
  readonly #node: () => Promise<ControlNode | undefined>;
  /** By the abort signal that libp2p passes to the handshake. */
  readonly #pending = new Map<AbortSignal, Dial>();

  /** `node` resolves once dials may start, with undefined if the transport has stopped. */
  constructor(isDev: boolean, node: () => Promise<ControlNode | undefined>) {
    this.#isDev = isDev;
    this.#node = node;
  }

  get size(): number {
    return this.#pending.size;
  }

  /** The peer that the dial with this signal expects; undefined for any. */
  expected(signal: AbortSignal | undefined): NodeId | undefined {
    return this.#of(signal)?.expect;
  }

  isTest(signal: AbortSignal | undefined): boolean {
    return this.#of(signal)?.onAnswer !== undefined;
  }

  onFailed(
    signal: AbortSignal | undefined,
    peer: NodeId | undefined,
    failure: HandshakeFailure,
  ): void {
    const dial = this.#of(signal);
    if (dial !== undefined) dial.failure = failure;
    if (peer !== undefined) dial?.onAnswer?.(peer);
  }

  /** Why `peer` does not answer at the address; undefined if it does. No connection opens. */
  async test(address: string, peer: NodeId): Promise<CloseReason | undefined> {
    let answered: NodeId | undefined;
    const failure = await this.reach(
      address,
      peer,
      (connection) => connection.close(),
      (other) => {
        answered = other;
      },
    );
    if (answered === undefined) return failure;
    return answered === peer
      ? undefined
      : { kind: "rejected", detail: "another agent answers there" };
  }

  /** Connects and passes the connection to `use`; returns the failure, if any. */
  async reach(
    address: string,
    expect: NodeId | undefined,
    use: (connection: Connection, signal: AbortSignal) => Promise<void>,
    onAnswer?: Dial["onAnswer"],
  ): Promise<CloseReason | undefined> {
    const target = parseHostPort(address);
    if (target === undefined || target.port === 0) {
      return { kind: "unreachable", detail: `"${address}" is not HOST:PORT` };
    }
    if (this.#isDev && !isLoopback(target.host)) {
      return { kind: "unreachable", detail: `--dev refuses ${address}: it is not loopback` };
    }
    if (this.#pending.size >= CONTROL_DIALS_MAX) {
      return { kind: "unreachable", detail: `${CONTROL_DIALS_MAX} dials are already pending` };
    }
    const abort = new AbortController();
    const dial: Dial = { abort, expect, onAnswer, failure: undefined };
    this.#pending.set(abort.signal, dial);
    const timer = setTimeout(() => abort.abort(), DIAL_MS_MAX);
    try {
      const node = await this.#node();
      if (node === undefined) return undefined;
      await use(await node.dial(target, abort.signal), abort.signal);
      return undefined;
    } catch (error) {
      return failureOf(error, dial);
    } finally {
      // The signal stays attached to the socket, so it must not fire after the connection is
      // established.
      clearTimeout(timer);
      this.#pending.delete(abort.signal);
    }
  }

  stop(): void {
    for (const { abort } of this.#pending.values()) abort.abort();
  }

  #of(signal: AbortSignal | undefined): Dial | undefined {
    return signal === undefined ? undefined : this.#pending.get(signal);
  }
}

function failureOf(error: unknown, { failure, abort }: Dial): CloseReason {
  if (failure !== undefined) return failure.reason;
  if (abort.signal.aborted) {
    return { kind: "timeout", detail: `no answer within ${DIAL_MS_MAX} ms` };
  }
  const reason = reasonOf(error, "rejected");
  if (reason.kind === "reset") {
    return {
      kind: "reset",
      detail:
        "it closed the connection before the handshake: it is stopping, overloaded, or not a " +
        `Grapevine control port (${reason.detail})`,
    };
  }
  if (reason.kind !== "rejected") return reason;
  return {
    kind: "rejected",
    detail: `the server is not a Grapevine control port: ${reason.detail}`,
  };
}
