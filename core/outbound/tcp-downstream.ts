/** A client connection to a port for protocols other than HTTP: a tunnel from the first byte. */
import { BodyReader } from "../http/body.ts";
import { MESH_DOMAIN } from "../names.ts";
import type { Caller } from "../router/caller.ts";
import type { Request } from "../router/request.ts";
import type { Requests } from "../router/requests.ts";
import type { Conn, ConnHandler } from "../sockets.ts";
import { type ClientContext, type ListenedConnection, tunnelHead } from "./client-context.ts";
import { ClientTunnel, cancelClosed } from "./client-tunnel.ts";
import { destinationOfListener, entryOf, type FixedMode } from "./destination.ts";

/** Closes the connection if the service has half-closed it and the client is silent. */
const HALF_OPEN_MS = 60_000;

export class TcpDownstream implements ConnHandler, Caller, ListenedConnection {
  entry: ListenedConnection["entry"];
  readonly #requests: Requests;
  readonly #context: ClientContext;
  readonly #mode: FixedMode;
  #serverName: string | undefined;
  readonly #body = new BodyReader();
  #conn!: Conn;
  #request!: Request;
  #tunnel: ClientTunnel | undefined;
  #hasClientEnd = false;
  #movedAt = 0;
  #isOver = false;

  /** `serverName`: the host in the client's TLS SNI, if its TLS is passed through. */
  constructor(requests: Requests, context: ClientContext, mode: FixedMode, serverName?: string) {
    this.#requests = requests;
    this.#context = context;
    this.#mode = mode;
    this.#serverName = serverName;
  }

  /** Called once, before anything else. */
  attach(conn: Conn): void {
    this.#conn = conn;
    const { name: listener, user } = this.#context;
    const { service, port } = this.#mode;
    const [namespace, label] = service.split("/");
    const head = tunnelHead(`${label}.${namespace}.${MESH_DOMAIN}:${port}`);
    const destination = destinationOfListener(this.#mode);
    const { remote } = conn;
    this.#serverName ??= conn.serverName;
    const entry = entryOf(this.#mode, this.#serverName);
    const front = { head, destination, key: undefined, listener, remote, entry, user };
    this.#request = this.#requests.create(front, this.#body, this);
    this.#request.begin(0, 0);
  }

  /** A byte stream cannot be drained: it ends on its own or is ended by `destroy`. */
  drain(): void {}

  destroy(): void {
    this.#conn.reset();
    this.onClose();
  }

  onSweep(now: number): void {
    this.#request.checkRoute(entryOf(this.#mode, this.#serverName));
    if (this.#conn.queuedBytes > 0) this.#movedAt = now;
    if (this.#tunnel?.hasAnswerEnd !== true || now - this.#movedAt <= HALF_OPEN_MS) return;
    // A reset would discard what the kernel has not delivered yet.
    this.#conn.close();
    this.onClose();
  }

  onConnect(): void {}

  onData(at: number, end: number): number {
    this.#movedAt = this.#requests.now();
    if (this.#tunnel === undefined) {
      this.#conn.pause();
      return at;
    }
    const next = this.#tunnel.onData(at, end);
    if (this.#hasClientEnd && next === end) this.#tunnel.onEnd();
    return next;
  }

  onEnd(): void {
    this.#hasClientEnd = true;
    if (this.#conn.keptBytes === 0) this.#tunnel?.onEnd();
  }

  onDrain(): void {
    this.#tunnel?.onDrain();
  }

  onClose(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    cancelClosed(this.#request);
    this.#context.onClosed(this);
  }

  onRoom(): void {
    if (this.#tunnel !== undefined) this.#conn.resume();
  }

  onInform(): void {}

  onReply(): void {
    this.#tunnel = new ClientTunnel(this.#conn, this.#request, this.#body);
    this.#conn.resume();
    if (this.#hasClientEnd && this.#conn.keptBytes === 0) this.#tunnel.onEnd();
  }

  onBody(word: number, at: number, end: number): void {
    this.#movedAt = this.#requests.now();
    this.#tunnel?.onBody(word, at, end);
  }

  /** With an unknown protocol, there is no way to send the client the reason. */
  onFail(): void {
    this.destroy();
  }
}
