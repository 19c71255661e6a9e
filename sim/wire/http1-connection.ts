/** A simulated caller's HTTP/1.1 connection to its agent. */
import { LIMITED_SERVICE } from "../node/limited.ts";
import type { Applications } from "./applications.ts";
import { ABORTED, type Call } from "./call.ts";
import { Http1Parser, http1Writer } from "./http1.ts";
import { type Fields, guarded, ProtocolError, type Reader, UNTIL_CLOSE } from "./message.ts";
import type { SimSocket } from "./socket.ts";

/** How a tunnel is opened. In a CONNECT to an HTTP service, the agent still reads the requests. */
export type Tunnel = "port" | "CONNECT" | "CONNECT to HTTP" | "upgrade";

/** Well before the agent closes an idle connection. */
const REUSE_MS = 60_000;
/** The agent may close a connection rather than read this much of a request that was answered. */
const UNREAD_BYTES_MAX = 256 * 1024;

export class Http1Connection {
  readonly #apps: Applications;
  readonly #socket: SimSocket;
  /** In the order of their responses. */
  readonly #calls: Call[] = [];
  /** The status that opens the tunnel, and what is done then. */
  #opening: { readonly status: string; readonly onOpen?: () => void } | undefined;
  #isLast = false;
  #isSending = false;
  #hasEnd = false;
  #usedAtMs = 0;

  constructor(apps: Applications, socket: SimSocket) {
    this.#apps = apps;
    this.#socket = socket;
    const parser = new Http1Parser((fields) => this.#onResponse(fields));
    socket.onData = guarded((piece) => parser.feed(piece), apps.onInvalidResponse);
    socket.onReset = () => this.#lose("reset");
    socket.onEnd = () => {
      this.#hasEnd = true;
      parser.finish();
      if (!this.#isSending) socket.end();
      this.#lose("closed");
    };
  }

  get size(): number {
    return this.#calls.length;
  }

  get isReusable(): boolean {
    // With much pipelined input, the agent stops reading, and learns only after a minute that a caller has
    // given up. The request would count against the limit of its instance for that long (S-P3).
    if (this.#calls.some(({ question }) => question.service === LIMITED_SERVICE)) return false;
    return !this.#isLast && !this.#isSending && this.#apps.nowMs - this.#usedAtMs < REUSE_MS;
  }

  send(call: Call, more: Fields): void {
    this.#add(call, more);
    this.#write(call, more);
  }

  sendInTunnel(call: Call, tunnel: Tunnel): void {
    const { path, content, question } = call;
    const host = `${question.service}.mesh:80`;
    const mayBeUnframed = tunnel !== "CONNECT to HTTP" && content.body !== "chunked";
    const isUnframed = mayBeUnframed && this.#apps.has("body until close", path);
    const more = isUnframed ? { [UNTIL_CLOSE]: "yes" } : {};
    this.#add(call, more);
    if (tunnel === "upgrade") {
      const fields = `Host: ${host}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n`;
      this.#socket.write(`GET ${path} HTTP/1.1\r\n${fields}\r\n`);
      this.#opening = { status: "101", onOpen: () => this.#write(call, more) };
      return;
    }
    if (tunnel !== "port") {
      this.#socket.write(`CONNECT ${host} HTTP/1.1\r\nHost: ${host}\r\n\r\n`);
      this.#opening = { status: "200" };
    }
    this.#write(call, more);
  }

  #add(call: Call, more: Fields): void {
    // A regular close would end a body that is not framed.
    const isHard = UNTIL_CLOSE in more || this.#apps.below(2, call.path, 5) === 0;
    call.abort = () => this.#abort(isHard);
    call.isPipelined ||= this.size > 0;
    this.#calls.push(call);
    this.#usedAtMs = this.#apps.nowMs;
    this.#isLast ||= "connection" in more || call.content.bytes.length > UNREAD_BYTES_MAX;
  }

  #write(call: Call, more: Fields): void {
    const apps = this.#apps;
    const writer = http1Writer(this.#socket);
    const end: Reader["end"] = (trailers) => {
      writer.end(trailers);
      this.#isSending = false;
      if (!this.#hasEnd && !apps.has("caller half-closes", call.path)) return;
      this.#isLast = true;
      this.#socket.end();
    };
    this.#isSending = true;
    call.send({ ...writer, end }, more);
    if (apps.has("caller stalls", call.path)) apps.stall(this.#socket);
  }

  #onResponse(fields: Fields): Reader | undefined {
    const opening = this.#opening;
    if (opening !== undefined && fields[":status"] === opening.status) {
      this.#opening = undefined;
      opening.onOpen?.();
      return undefined;
    }
    if (fields[":status"]?.[0] === "1" || this.#socket.isClosed) return undefined;
    const [call] = this.#calls;
    if (call === undefined) throw new ProtocolError("a response without a request");
    const isLast = fields["connection"] === "close";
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
    for (const [at, call] of this.#calls.splice(0).entries()) {
      if (at === 0 || why === "refused") call.lost(why);
      else call.fail("connection lost in a pipeline");
    }
  }
}
