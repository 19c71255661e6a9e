/**
 * A client's HTTP/1.x connection to a listener. Requests are handled one at a time, so that
 * responses are sent in order; pipelined requests stay buffered with the connection, up to a limit.
 * Reading continues while a response is pending, because nothing else reveals that the client has
 * gone. The life of a connection:
 *
 *   ready => asking (body in, response out) => ready ...
 *            asking => unread body => ready    (response complete before the body)
 *            asking => tunnel                  (CONNECT, 101)
 *   ready => http2                             (HTTP/2 preface received)
 *   any   => lingering => closed               (last response sent; further input is discarded)
 */
import { latin1, memory, SCRATCH, SCRATCH_BYTES, writeText } from "../bytes/arena.ts";
import { GrapevineError, type RequestErrorCode } from "../errors.ts";
import { BODY_CHUNKED, BODY_SIZED, BodyReader } from "../http/body.ts";
import { encodeFailure, failureBodyBytes } from "../http/failure.ts";
import { head, MORE, REFUSED } from "../http/head.ts";
import { SWITCHING_PROTOCOLS } from "../http/message.ts";
import { parseRequest } from "../http/parse.ts";
import { type ParsedRequest, readParsedRequest } from "../http/parsed-request.ts";
import { PREFACE } from "../http2/frames.ts";
import {
  PIPELINED_BYTES_MAX,
  UNREAD_BODY_BYTES_MAX,
  UNREAD_RESPONSE_BYTES_MAX,
} from "../limits.ts";
import type { Caller } from "../router/caller.ts";
import type { Destination, MeshDestination, OutboundRequest, ProxyUser } from "../router/front.ts";
import type { Request } from "../router/request.ts";
import type { Requests } from "../router/requests.ts";
import type { Conn, ConnHandler } from "../sockets.ts";
import { FLAG_END, FLAG_UNREAD } from "../stream/frames.ts";
import { HANDSHAKE_RECORD } from "../tls/client-hello.ts";
import type { ServiceProtocol } from "../types.ts";
import {
  type ClientContext,
  endsConnection,
  type ListenedConnection,
  tunnelHead,
} from "./client-context.ts";
import { beginsWithRequest, ClientTunnel, cancelClosed } from "./client-tunnel.ts";
import { type ListenerMode, RELAY_AUTHORITY } from "./destination.ts";
import { Http2Downstream } from "./http2-downstream.ts";
import { readDestination, readOutboundRequest, readProof, readUser } from "./read-request.ts";
import { ResponseWriter } from "./response-writer.ts";

type Phase =
  | "ready"
  | "asking"
  | "unread body"
  | "sniffing"
  | "connecting"
  | "tunnel"
  | "read on"
  | "http2"
  | "lingering"
  | "closed";

const ESTABLISHED = "HTTP/1.1 200 Connection Established\r\n";
const PREFACE_BYTES = latin1(PREFACE);
const LINGER_MS = 2_000;
/** For clients that are slow to read the last response. */
const LINGER_SLOW_MS = 60_000;
const UNREAD_BODY_MS = 5_000;
const HALF_OPEN_TUNNEL_MS = 60_000;
/** A client that closes sooner has not given up: it has half-closed, or wants no response. */
const WAITED_MS_MIN = 5;
/** The next sweep sets the deadline of an idle connection. Most get another request before that. */
const SINCE_NOW = 0;

export class Http1Downstream implements ConnHandler, Caller, ListenedConnection {
  entry: ListenedConnection["entry"];
  readonly #requests: Requests;
  readonly #context: ClientContext;
  readonly #body = new BodyReader();
  #conn!: Conn;
  #mode: ListenerMode;
  #phase: Phase = "ready";
  /** Undefined once it has ended. */
  #request: Request | undefined;
  #reply: ResponseWriter | undefined;
  #tunnel: ClientTunnel | undefined;
  #http2: Http2Downstream | undefined;
  /** The last CONNECT, until the first byte inside the tunnel reveals its protocol. */
  #connected: { readonly authority: string; readonly destination: MeshDestination } | undefined;
  /**
   * The proxy's user of the last request; everything inside a CONNECT tunnel belongs to the same one.
   */
  #user: ProxyUser | undefined;
  /** The credentials of a CONNECT or an upgrade. What follows relies on them without repeating them. */
  #proof = "";
  /** The user for whom a relay has opened this connection. */
  #relayedUser: ProxyUser | undefined;
  /** The first bytes of a tunnel out of the mesh are awaited, in case they are a request. */
  #seeksRequest = false;
  #hasClientEnd = false;
  /** The client has sent an invalid request, so the connection cannot be kept. */
  #isFaulty = false;
  #isReading = false;
  /** Input waits until the client has read its responses. */
  #isBackedUp = false;
  /** Part of a request head has arrived. */
  #isInHead = false;
  #unreadBytes = 0;
  #deadline = Number.POSITIVE_INFINITY;
  /** Bytes have been transferred since the deadline was set. */
  #hasMoved = false;
  #lingersSince = 0;

  constructor(requests: Requests, context: ClientContext) {
    this.#requests = requests;
    this.#context = context;
    this.#mode = context.mode;
  }

  /** Called once, before anything else. */
  attach(conn: Conn): void {
    this.#conn = conn;
    this.#wait(this.#context.limits.idleTimeoutMs);
  }

  drain(): void {
    this.#http2?.drain();
    this.#settle(this.#conn.keptBytes);
  }

  destroy(): void {
    this.#conn.reset();
    this.onClose();
  }

  /** Leaves the kernel to deliver what was written. A reset would discard it, and slow clients may need it for minutes. */
  #depart(): void {
    this.#conn.close();
    this.onClose();
  }

  onSweep(now: number): void {
    if (this.#proof !== "" && this.#context.userOf(this.#proof)?.isAuthenticated !== true) {
      this.destroy();
      return;
    }
    if (this.#tunnel !== undefined && this.#mode.kind !== "gateway") this.#request?.checkRoute();
    if (this.#isBackedUp) return;
    if (this.#deadline === SINCE_NOW) this.#deadline = now + this.#context.limits.idleTimeoutMs;
    const isHalfOpen = this.#tunnel?.hasAnswerEnd === true;
    if (isHalfOpen && this.#deadline === Number.POSITIVE_INFINITY) this.#wait(HALF_OPEN_TUNNEL_MS);
    if (this.#hasClientEnd && this.#phase === "asking") this.#conn.checkReset();
    if (this.#phase === "http2") this.#http2?.onSweep(now);
    if (now < this.#deadline) return;
    switch (this.#phase) {
      case "ready":
        if (!this.#isInHead) this.#linger();
        else this.#refuse("request_timeout", "the request head did not arrive in time");
        return;
      case "sniffing":
      case "unread body":
        this.#linger();
        return;
      case "lingering":
        // What the kernel has not accepted yet would be lost, and the response would seem to end there.
        if (this.#conn.queuedBytes > 0) this.#lingersSince = now;
        if (now - this.#lingersSince < LINGER_SLOW_MS && this.#isSending()) this.#wait(LINGER_MS);
        else this.#depart();
        return;
      default:
        // A client that is gone answers with a reset. One that has only half-closed may wait.
        if (this.#isSending()) this.#stopWaiting();
        else if (this.#tunnel?.hasAnswerEnd === true) this.#depart();
        else this.destroy();
    }
  }

  onConnect(): void {}

  onData(first: number, end: number): number {
    let at = first;
    let next = first;
    this.#isReading = true;
    do {
      at = next;
      next = this.#read(at, end);
    } while (next > at && next < end && !this.#conn.isClosed);
    this.#isReading = false;
    if (this.#conn.isClosed) return end;
    if (this.#isBackedUp) return next;
    const isAnswering = this.#phase === "asking" || this.#phase === "connecting";
    if (isAnswering && end - next > PIPELINED_BYTES_MAX) this.#conn.pause();
    if (this.#hasClientEnd) this.#onEndAfter(end - next);
    else this.#settle(end - next);
    return next;
  }

  onEnd(): void {
    this.#hasClientEnd = true;
    this.#onEndAfter(this.#conn.keptBytes);
  }

  onDrain(): void {
    if (this.#isBackedUp) this.#conn.resume();
    if (this.#isBackedUp && this.#phase === "ready") this.#deadline = SINCE_NOW;
    this.#isBackedUp = false;
    this.#http2?.onDrain();
    this.#request?.take(0, true);
  }

  onClose(): void {
    if (this.#phase === "closed") return;
    this.#phase = "closed";
    this.#http2?.onClose();
    this.#cancel();
    this.#requests.pins.close(this.#conn);
    this.#context.onClosed(this);
  }

  onRoom(): void {
    if (this.#phase === "read on" && this.#request?.isReadOn !== true) this.#onAnswered();
    else this.#conn.resume();
  }

  onInform(): void {
    this.#reply?.inform();
  }

  onReply(word: number, at: number, end: number): void {
    const reply = this.#reply;
    this.#hasMoved = true;
    if (this.#phase === "connecting") {
      const id = `grapevine-request-id: ${this.#request?.id}`;
      if (this.#connected === undefined) this.#write(`${ESTABLISHED}${id}\r\n\r\n`);
      this.#seeksRequest = this.#request?.removesHeaders === true;
      this.#enterTunnel();
    } else if (reply !== undefined && head.status === SWITCHING_PROTOCOLS) {
      reply.switchProtocols();
      this.#enterTunnel();
      if (end > at) this.#tunnel?.onBody(word, at, end);
    } else if (reply !== undefined) {
      const isCutOff = (word & FLAG_UNREAD) !== 0 && this.#hasLongRest();
      const mayKeepAlive = this.#mayKeepAlive(reply) && !isCutOff;
      if (!mayKeepAlive && (word & FLAG_END) !== 0 && this.#body.isDone) this.#conn.expectEnd?.();
      const isWhole = reply.begin(word, at, end, mayKeepAlive);
      this.#onWritten(isWhole, word, end - at);
    }
  }

  onBody(word: number, at: number, end: number): void {
    this.#hasMoved = true;
    if (this.#tunnel !== undefined) this.#tunnel.onBody(word, at, end);
    else this.#onWritten(this.#reply?.goOn(word, at, end) === true, word, end - at);
  }

  failureBytes(error: GrapevineError): number {
    return this.#reply === undefined ? 0 : failureBodyBytes(error, this.#reply.isHead);
  }

  onFail(error: GrapevineError): void {
    const reply = this.#reply;
    this.#request = undefined;
    if (this.#tunnel !== undefined || reply === undefined || reply.isUntilClose) {
      // A regular close would make the response look complete.
      this.destroy();
    } else if (reply.hasHead) {
      // The client receives what was written, and can tell that the message is incomplete.
      this.#linger();
    } else {
      const isLast = this.#hasLongRest() || endsConnection(this.#context, error);
      reply.fail(error, this.#mayKeepAlive(reply) && !isLast);
      this.#onAnswered();
    }
  }

  /** Returns the offset up to which input was used; the rest waits for more input or an event. */
  #read(at: number, end: number): number {
    switch (this.#phase) {
      case "ready":
        return this.#backsUp() ? at : this.#readHead(at, end);
      case "asking":
        return this.#body.isDone ? at : this.#readBody(at, end);
      case "read on":
        return this.#readRest(at, end);
      case "tunnel":
        if (this.#leavesTunnel(at, end)) return this.#readHead(at, end);
        return this.#tunnel?.onData(at, end) ?? end;
      case "http2":
        return this.#backsUp() ? at : (this.#http2?.onData(at, end) ?? end);
      case "sniffing":
        return this.#sniff(at, end);
      case "connecting":
        return at;
      case "unread body":
        return this.#dropBody(at, end);
      default:
        // Many clients read only once they have sent everything, and a reset would discard the response.
        this.#hasMoved = true;
        return end;
    }
  }

  #backsUp(): boolean {
    this.#isBackedUp = this.#conn.queuedBytes > UNREAD_RESPONSE_BYTES_MAX;
    if (this.#isBackedUp) this.#conn.pause();
    return this.#isBackedUp;
  }

  #readHead(at: number, end: number): number {
    const preface = prefaceBytes(at, end);
    if (preface === PREFACE_BYTES.length) {
      this.#phase = "http2";
      this.#stopWaiting();
      this.#http2 = new Http2Downstream(
        this.#conn,
        this.#requests,
        this.#context,
        this.#mode,
        this.#connectedUser(),
        () => this.#linger(),
      );
      return this.#http2.onData(at, end);
    }
    const next = preface === end - at ? MORE : parseRequest(at, end, SCRATCH);
    if (next === MORE) {
      if (!this.#isInHead) this.#wait(this.#context.limits.headTimeoutMs);
      this.#isInHead = true;
      return at;
    }
    const parsed = next === REFUSED ? head : readParsedRequest(SCRATCH);
    if ("code" in parsed) {
      this.#refuse(parsed.code, parsed.message);
      return end;
    }
    this.#stopWaiting();
    this.#isInHead = false;
    this.#phase = "asking";
    this.#reply = ResponseWriter.open(this.#conn, parsed.request, head);
    if (head.isChunked) this.#body.begin(BODY_CHUNKED, 0);
    else this.#body.begin(BODY_SIZED, Math.max(0, head.length));
    return this.#ask(parsed, next, end);
  }

  #ask(parsed: ParsedRequest, at: number, end: number): number {
    const { request } = parsed;
    this.#user = readUser(this.#context) ?? this.#connectedUser();
    if (request.method === "CONNECT" || request.upgrade !== undefined) {
      this.#proof = readProof(this.#context) || this.#proof;
    }
    const destination = readDestination(parsed, this.#mode, this.#context, this.#user);
    if (destination instanceof GrapevineError) {
      this.onFail(destination);
      return at;
    }
    if (request.method === "CONNECT") {
      this.#connect(request.authority, destination);
      return at;
    }
    return this.#begin(
      readOutboundRequest(parsed, destination, this.#conn, this.#mode, this.#context, this.#user),
      at,
      end,
    );
  }

  /** The user that opened the tunnel in which the requests arrive. */
  #connectedUser(): ProxyUser | undefined {
    return this.#mode === this.#context.mode ? this.#relayedUser : this.#user;
  }

  #begin(front: OutboundRequest, at: number, end: number): number {
    const created = this.#requests.create(front, this.#body, this);
    this.#request = created;
    if (this.#reply !== undefined) this.#reply.requestId = created.id;
    const next = created.begin(at, end);
    if (next !== REFUSED) return next;
    this.#refuse(head.code, head.message);
    return end;
  }

  #readBody(at: number, end: number): number {
    const request = this.#request;
    if (request === undefined) return end;
    const next = request.sendBody(at, end);
    if (request.isBlocked) this.#conn.pause();
    if (next !== REFUSED) return next;
    this.#refuse(head.code, head.message);
    return end;
  }

  /** Forwards the rest of a body whose request was answered early. */
  #readRest(at: number, end: number): number {
    const next = this.#readBody(at, end);
    if (this.#body.isDone && this.#phase === "read on") this.#onAnswered();
    return next;
  }

  /** Discards the rest of a body whose request was answered early. */
  #dropBody(at: number, end: number): number {
    const next = this.#body.take(at, end, SCRATCH, SCRATCH_BYTES);
    this.#unreadBytes += next - at;
    if (next === REFUSED || this.#unreadBytes > UNREAD_BODY_BYTES_MAX) {
      this.#linger();
      return end;
    }
    if (this.#body.isDone) this.#finish();
    return next;
  }

  #connect(authority: string, destination: Destination): void {
    const { protocolOf } = this.#context;
    if (this.#mode.kind !== "proxy") {
      const message = "only the proxy supports CONNECT; this listener serves a single service";
      this.onFail(new GrapevineError("unsupported", message));
    } else if (authority === RELAY_AUTHORITY) {
      this.#relayedUser = this.#user;
      this.#write(`${ESTABLISHED}\r\n`);
      this.#finish();
    } else if (
      destination.kind === "mesh" &&
      isHttp(protocolOf(destination.service, destination.port))
    ) {
      this.#connected = { authority, destination };
      this.#reply = undefined;
      this.#phase = "sniffing";
      this.#write(`${ESTABLISHED}\r\n`);
      this.#wait(this.#context.limits.idleTimeoutMs);
    } else this.#openTunnel(authority, destination);
  }

  #openTunnel(authority: string, destination: Destination): void {
    this.#phase = "connecting";
    const { name: listener } = this.#context;
    const { remote } = this.#conn;
    const front = {
      head: tunnelHead(authority),
      destination,
      key: undefined,
      listener,
      remote,
      user: this.#user,
    };
    this.#begin(front, 0, 0);
  }

  /** Handles the first byte inside a CONNECT: TLS is forwarded, anything else is read as HTTP. */
  #sniff(at: number, end: number): number {
    if (this.#connected === undefined) return end;
    const { authority, destination } = this.#connected;
    if (memory[at] === HANDSHAKE_RECORD) {
      this.#stopWaiting();
      this.#openTunnel(authority, destination);
      return at;
    }
    const { service, instance, port } = destination;
    this.#connected = undefined;
    this.#mode = { kind: "service", service, instance, port };
    this.#phase = "ready";
    return this.#readHead(at, end);
  }

  /**
   * Node's fetch opens a tunnel for plain HTTP, too, where its headers would escape a DataPolicy. The
   * tunnel was opened regardless, because in other protocols the server speaks first.
   */
  #leavesTunnel(at: number, end: number): boolean {
    if (!this.#seeksRequest) return false;
    this.#seeksRequest = false;
    if (!beginsWithRequest(at, end)) return false;
    const tunnelled = this.#request;
    this.#request = this.#tunnel = undefined;
    tunnelled?.cancel(new GrapevineError("canceled", "its requests are forwarded one by one"));
    this.#relayedUser = this.#user;
    this.#phase = "ready";
    return true;
  }

  #enterTunnel(): void {
    const request = this.#request;
    if (request === undefined) return;
    this.#tunnel = new ClientTunnel(this.#conn, request, this.#body);
    this.#phase = "tunnel";
    this.#stopWaiting();
    this.#conn.resume();
    this.#conn.showAgain();
    if (this.#hasClientEnd) this.#onEndAfter(this.#conn.keptBytes);
  }

  /** The rest of the request will surely follow, and the client does not wait for the end of the connection. */
  #mayReadOn(): boolean {
    const { awaitsBody, isUntilClose } = this.#reply ?? {};
    return isUntilClose !== true && (awaitsBody !== true || this.#body.bytes > 0);
  }

  /** More of the body will follow than is worth reading, if nobody needs it. */
  #hasLongRest(): boolean {
    return this.#body.leftBytes > UNREAD_BODY_BYTES_MAX;
  }

  #mayKeepAlive(reply: ResponseWriter): boolean {
    if (reply.isLast || this.#context.isRetiring || this.#isFaulty) return false;
    // Without a 100, the client may or may not send the body, so the next bytes would be ambiguous.
    return !reply.awaitsBody || this.#body.bytes > 0 || this.#body.isDone;
  }

  #onWritten(isWhole: boolean, word: number, bytes: number): void {
    const reply = this.#reply;
    if (!isWhole || reply === undefined) {
      const message = "the length of the response body differs from its Content-Length";
      this.#request?.cancel(new GrapevineError("upstream_invalid", message));
      this.#linger();
      return;
    }
    this.#request?.take(bytes, this.#conn.queuedBytes === 0);
    if ((word & FLAG_END) !== 0) this.#onAnswered();
  }

  #onAnswered(): void {
    if (this.#request?.isReadOn === true && !this.#body.isDone && this.#mayReadOn()) {
      this.#phase = "read on";
      this.#conn.resume();
      return;
    }
    if (!this.#body.isDone && this.#request?.isReadOn === true) {
      this.#request.cancel(
        new GrapevineError("canceled", "the rest of the request will not follow"),
      );
    }
    this.#request?.release();
    this.#request = undefined;
    if (this.#reply?.isKeptAlive !== true || this.#hasLongRest()) {
      this.#linger();
    } else if (this.#body.isDone) {
      this.#finish();
    } else {
      this.#phase = "unread body";
      this.#unreadBytes = 0;
      this.#wait(UNREAD_BODY_MS);
      this.#conn.resume();
    }
  }

  /** Request and response are both complete: continues with the next request. */
  #finish(): void {
    this.#reply?.release();
    this.#reply = undefined;
    this.#phase = "ready";
    this.#hasMoved = false;
    this.#deadline = SINCE_NOW;
    if (this.#isReading) return;
    this.#conn.resume();
    if (this.#conn.keptBytes > 0) this.#conn.showAgain();
    else this.#settle(0);
  }

  /** Closes an idle connection if no other request will follow. */
  #settle(restBytes: number): void {
    if (this.#phase !== "ready" || restBytes > 0) return;
    if (this.#hasClientEnd || this.#context.isDraining) this.#linger();
  }

  /** The client has half-closed the connection; `restBytes` of its input are still unused. */
  #onEndAfter(restBytes: number): void {
    switch (this.#phase) {
      case "tunnel":
        if (restBytes === 0) this.#tunnel?.onEnd();
        return;
      case "http2":
        this.#http2?.onEnd();
        return;
      case "asking":
        if (!this.#body.isDone) this.destroy();
        else if (this.#deadline === Number.POSITIVE_INFINITY) {
          this.#wait(this.#context.limits.halfCloseGraceMs);
          const hasWaited = (this.#request?.ageMs ?? 0) >= WAITED_MS_MIN;
          if (hasWaited) this.#reply?.probe(this.#requests.options.clock);
        }
        return;
      case "connecting":
        // A client that has ended without sending anything has most likely given up.
        if (restBytes === 0 && this.#deadline === Number.POSITIVE_INFINITY) {
          this.#wait(this.#context.limits.halfCloseGraceMs);
        }
        return;
      case "ready":
      case "sniffing":
      case "read on":
      case "unread body":
        this.#linger();
    }
  }

  #refuse(code: RequestErrorCode, message: string): void {
    if (this.#phase === "lingering") return;
    this.#context.onClientFault(this.#conn.remote, code, message);
    this.#isFaulty = true;
    const error = new GrapevineError(code, message);
    if (this.#phase === "asking") {
      this.#request?.cancel(error);
      this.onFail(error);
      return;
    }
    if (this.#phase === "ready") this.#write(encodeFailure(error, undefined, undefined, false));
    this.#linger();
  }

  /** Half-closes the connection and discards input, which would otherwise cause a reset. */
  #linger(): void {
    if (this.#phase === "lingering" || this.#phase === "closed") return;
    this.#cancel();
    this.#phase = "lingering";
    this.#isBackedUp = false;
    this.#unreadBytes = 0;
    this.#conn.end();
    this.#conn.resume();
    this.#lingersSince = this.#requests.now();
    this.#wait(LINGER_MS);
  }

  #cancel(): void {
    const request = this.#request;
    this.#request = undefined;
    if (request !== undefined) cancelClosed(request);
  }

  #isSending(): boolean {
    return this.#hasMoved || this.#conn.queuedBytes > 0;
  }

  #write(text: string): void {
    this.#conn.write(SCRATCH, writeText(text, SCRATCH) - SCRATCH);
  }

  #wait(forMs: number): void {
    this.#hasMoved = false;
    this.#deadline = this.#requests.now() + forMs;
  }

  #stopWaiting(): void {
    this.#deadline = Number.POSITIVE_INFINITY;
  }
}

/** Returns how many bytes match the HTTP/2 preface, which resembles a request. */
function prefaceBytes(first: number, end: number): number {
  let at = first;
  while (at < end && memory[at] === PREFACE_BYTES[at - first]) at += 1;
  return at - first;
}

/** Whether requests to a service with this protocol are routed individually. */
function isHttp(protocol: ServiceProtocol | undefined): boolean {
  return protocol !== undefined && protocol !== "tcp";
}
