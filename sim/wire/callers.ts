/**
 * The callers of a machine and their connections to its agent. Requests to a TCP service are sent
 * as HTTP/1.1 through a tunnel of their own, so that both ends can check the bytes.
 */
import { CODE } from "../../core/http2/frames.ts";
import type { DecisionRecord } from "../../core/record.ts";
import type { Question, ResponseObserver } from "../node/caller.ts";
import { protocolOf } from "../plans/plan.ts";
import type { Applications } from "./applications.ts";
import { ABORTED, Call, type CallOwner } from "./call.ts";
import { Http1Parser, http1Writer } from "./http1.ts";
import { Http2Session } from "./http2.ts";
import { type Fields, guarded, ProtocolError, type Reader, UNTIL_CLOSE } from "./message.ts";
import type { SimSocket } from "./socket.ts";

/** Opens a connection to the proxy, or to the port of a TCP service; undefined if it is refused. */
export type Connect = (remote: string, service?: string) => SimSocket | undefined;

const STREAMS_MAX = 100;
const PIPELINED_MAX = 4;
/** Well before the agent closes an idle connection. */
const REUSE_MS = 60_000;

export class Callers implements CallOwner {
  readonly #apps: Applications;
  readonly #connect: Connect;
  #http1: Http1Connection[] = [];
  #http2: { readonly session: Http2Session; readonly socket: SimSocket } | undefined;
  readonly #errors = new Map<string, string>();

  constructor(apps: Applications, connect: Connect) {
    this.#apps = apps;
    this.#connect = connect;
  }

  /** Returns the name of the request in the trace, before the observer is called. */
  send(question: Question, observer: ResponseObserver): string {
    const isGrpc = protocolOf(this.#apps.fleet.plan, question.service) === "grpc";
    const call = new Call(this.#apps, this, question, isGrpc, observer);
    this.sendAgain(call);
    return call.path;
  }

  sendAgain(call: Call): void {
    const { fleet, loop } = this.#apps;
    loop.after(0, () => {
      if (call.isOver) return;
      const isHttp2 = this.#apps.below(100, call.path, 4) < 100 * (fleet.plan.wire?.http2 ?? 0);
      if (protocolOf(fleet.plan, call.question.service) === "tcp") this.#sendInTunnel(call);
      else if (isHttp2) this.#sendAsHttp2(call);
      else this.#sendAsHttp1(call);
    });
  }

  /** Returns the name of the record's request in the trace. A tunnel has it as its address. */
  onRecord({ kind, path, remote, error }: DecisionRecord): string {
    const request = kind === "tcp" ? remote : path;
    if (error !== null) this.#errors.set(request, error);
    return request;
  }

  takeError(request: string): string | undefined {
    const error = this.#errors.get(request);
    this.#errors.delete(request);
    return error;
  }

  #sendAsHttp1(call: Call): void {
    const apps = this.#apps;
    this.#http1 = this.#http1.filter(({ isReusable }) => isReusable);
    const depth = apps.has("caller pipelines", call.path) ? PIPELINED_MAX : 1;
    const usable = this.#http1.filter(({ size }) => size < depth);
    let connection = usable.find(({ size }) => size > 0) ?? usable.at(-1);
    if (connection === undefined) {
      const socket = this.#open(call);
      if (socket === undefined) return;
      connection = new Http1Connection(apps, socket);
      this.#http1.push(connection);
    }
    connection.send(call, apps.has("caller closes", call.path) ? { connection: "close" } : {});
  }

  #sendInTunnel(call: Call): void {
    const { path, question, content } = call;
    const usesProxy = this.#apps.has("caller uses CONNECT", path);
    const socket = this.#open(call, usesProxy ? undefined : question.service);
    if (socket === undefined) return;
    const connection = new Http1Connection(this.#apps, socket, true);
    if (usesProxy) connection.connect(`${question.service}.mesh:80`);
    const isUnframed = content.body !== "chunked" && this.#apps.has("body until close", path);
    connection.send(call, isUnframed ? { [UNTIL_CLOSE]: "yes" } : {});
  }

  #sendAsHttp2(call: Call): void {
    const apps = this.#apps;
    if (this.#http2 !== undefined && this.#http2.session.size >= STREAMS_MAX) {
      this.#http2.session.goAway();
    }
    if (this.#http2?.session.isGoing !== false) {
      const socket = this.#open(call);
      if (socket === undefined) return;
      const options = { windowBytes: apps.drawWindowBytes(), streamsMax: 0, onFlaw: flawOf(apps) };
      this.#http2 = { session: new Http2Session(socket, options), socket };
    }
    const { session, socket } = this.#http2;
    const stream = session.open(call);
    call.send(stream, () => stream.reset(CODE.cancel));
    if (apps.has("caller stalls", call.path)) apps.stall(socket);
    if (apps.has("caller closes", call.path)) session.goAway();
  }

  #open(call: Call, service?: string): SimSocket | undefined {
    const socket = this.#connect(call.path, service);
    if (socket === undefined) call.fail("connection refused");
    return socket;
  }
}

function flawOf({ fleet, node }: Applications): (flaw: string) => void {
  return (flaw) =>
    fleet.emit({ kind: "outcome", node, request: "?", status: 0, error: "invalid", flaw });
}

/** The agent may close a connection rather than read this much of a request that was answered. */
const UNREAD_BYTES_MAX = 256 * 1024;

class Http1Connection {
  readonly #apps: Applications;
  readonly #socket: SimSocket;
  readonly #isTunnel: boolean;
  /** In the order of their responses. */
  readonly #calls: Call[] = [];
  #isLast = false;
  #isConnecting = false;
  /** Otherwise the last request stays incomplete, and is about to be aborted. */
  #isWhole = true;
  #usedAtMs = 0;

  constructor(apps: Applications, socket: SimSocket, isTunnel = false) {
    this.#apps = apps;
    this.#socket = socket;
    this.#isTunnel = isTunnel;
    const parser = new Http1Parser((fields) => this.#onResponse(fields));
    socket.onData = guarded((piece) => parser.feed(piece), flawOf(apps));
    socket.onReset = () => this.#lose("reset");
    socket.onEnd = () => {
      parser.finish();
      if (this.#isWhole) socket.end();
      this.#lose("closed");
    };
  }

  get size(): number {
    return this.#calls.length;
  }

  get isReusable(): boolean {
    return !this.#isLast && this.#apps.nowMs - this.#usedAtMs < REUSE_MS;
  }

  /** Does not wait for the response. */
  connect(authority: string): void {
    this.#isConnecting = true;
    this.#socket.write(`CONNECT ${authority} HTTP/1.1\r\nHost: ${authority}\r\n\r\n`);
  }

  send(call: Call, more: Fields): void {
    const apps = this.#apps;
    const { path, content } = call;
    call.isPipelined ||= this.size > 0;
    this.#calls.push(call);
    this.#usedAtMs = apps.nowMs;
    // A regular close would end a body that is not framed.
    const isHard = UNTIL_CLOSE in more || apps.below(2, path, 5) === 0;
    this.#isWhole = call.send(http1Writer(this.#socket), () => this.#abort(isHard), more);
    const isEnding = this.#isWhole && apps.has("caller half-closes", path);
    if (isEnding) this.#socket.end();
    if (apps.has("caller stalls", path)) apps.stall(this.#socket);
    this.#isLast ||= !this.#isWhole || isEnding || "connection" in more;
    this.#isLast ||= content.bytes.length > UNREAD_BYTES_MAX;
  }

  #onResponse(fields: Fields): Reader | undefined {
    const isEstablished = this.#isConnecting && fields[":status"] === "200";
    this.#isConnecting = false;
    if (isEstablished || this.#socket.isClosed) return undefined;
    const [call] = this.#calls;
    if (call === undefined) throw new ProtocolError("a response without a request");
    const isLast = fields["connection"] === "close" || this.#isTunnel;
    this.#isLast ||= isLast;
    return {
      head: (head) => call.head(head),
      body: (chunk) => call.body(chunk),
      lost: (why) => call.lost(why),
      end: (trailers) => {
        this.#calls.shift();
        call.end(trailers);
        // The agent has promised not to process those that follow (RFC 9112 §9.6).
        if (isLast) this.#lose("refused");
      },
    };
  }

  #abort(isHard: boolean): void {
    if (isHard) this.#socket.reset();
    else this.#socket.close();
    this.#isLast = true;
    for (const call of this.#calls.splice(0)) call.fail(ABORTED);
  }

  #lose(why: "closed" | "reset" | "refused"): void {
    this.#isLast = true;
    for (const call of this.#calls.splice(0)) call.lost(why);
  }
}
