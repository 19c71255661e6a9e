/**
 * The callers of a machine and their connections to its agent. A tunnel carries one request in
 * HTTP/1.1, so that both ends can check the bytes.
 */
import { CODE } from "../../core/http2/frames.ts";
import type { DecisionRecord } from "../../core/record.ts";
import type { Question, ResponseObserver } from "../node/caller.ts";
import { protocolOf } from "../plans/plan.ts";
import type { Applications } from "./applications.ts";
import { Call, type CallOwner } from "./call.ts";
import { Http1Connection, type Tunnel } from "./http1-connection.ts";
import { Http2Session } from "./http2.ts";
import type { SimSocket } from "./socket.ts";

/** Opens a connection to the proxy, or to the port of a TCP service; undefined if it is refused. */
export type Connect = (remote: string, service?: string) => SimSocket | undefined;

const STREAMS_MAX = 100;
const PIPELINED_MAX = 4;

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
      const tunnel = this.#tunnelOf(call);
      if (tunnel !== undefined) this.#sendInTunnel(call, tunnel);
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
    this.#http1 = this.#http1.filter(({ isReusable, size }) => isReusable || size > 0);
    const depth = apps.has("caller pipelines", call.path) ? PIPELINED_MAX : 1;
    const usable = this.#http1.filter(({ isReusable, size }) => isReusable && size < depth);
    let connection = usable.find(({ size }) => size > 0) ?? usable.at(-1);
    if (connection === undefined) {
      const socket = this.#open(call);
      if (socket === undefined) return;
      connection = new Http1Connection(apps, socket);
      this.#http1.push(connection);
    }
    connection.send(call, apps.has("caller closes", call.path) ? { connection: "close" } : {});
  }

  #sendInTunnel(call: Call, tunnel: Tunnel): void {
    const socket = this.#open(call, tunnel === "port" ? call.question.service : undefined);
    if (socket !== undefined) new Http1Connection(this.#apps, socket).sendInTunnel(call, tunnel);
  }

  #tunnelOf({ path, question }: Call): Tunnel | undefined {
    const apps = this.#apps;
    const protocol = protocolOf(apps.fleet.plan, question.service);
    const isPlain = question.workload === undefined;
    if (isPlain && apps.has("caller uses CONNECT", path)) {
      return protocol === "tcp" ? "CONNECT" : "CONNECT to HTTP";
    }
    if (protocol === "tcp") return "port";
    // The handshake may be retried.
    const mayUpgrade = isPlain && protocol === "http" && question.isIdempotent;
    return mayUpgrade && apps.has("caller upgrades", path) ? "upgrade" : undefined;
  }

  #sendAsHttp2(call: Call): void {
    const apps = this.#apps;
    if (this.#http2 !== undefined && this.#http2.session.size >= STREAMS_MAX) {
      this.#http2.session.goAway();
    }
    if (this.#http2?.session.isGoing !== false) {
      const socket = this.#open(call);
      if (socket === undefined) return;
      const options = {
        windowBytes: apps.drawWindowBytes(),
        streamsMax: 0,
        onFlaw: apps.onInvalidResponse,
      };
      this.#http2 = { session: new Http2Session(socket, options), socket };
    }
    const { session, socket } = this.#http2;
    const stream = session.open(call);
    call.abort = () => stream.reset(CODE.cancel);
    call.send(stream);
    if (apps.has("caller stalls", call.path)) apps.stall(socket);
    if (apps.has("caller closes", call.path)) session.goAway();
  }

  #open(call: Call, service?: string): SimSocket | undefined {
    const socket = this.#connect(call.path, service);
    if (socket === undefined) call.fail("connection refused");
    return socket;
  }
}
