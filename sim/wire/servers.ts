/** How simulated instances treat their connections. A tunnel carries one request in HTTP/1.1. */

import { CODE } from "../../core/http2/frames.ts";
import type { LocalInstance } from "../../core/view.ts";
import { Http1Parser, http1Writer } from "./http1.ts";
import { Http2Session, type Http2Stream } from "./http2.ts";
import { guarded, ProtocolError, type Sink, UNTIL_CLOSE } from "./message.ts";
import { type Channel, Served, type Servers } from "./served.ts";
import type { SimSocket } from "./socket.ts";

/** As in Node. */
const IDLE_MS = 5_000;
/** For the response to a caller that has half-closed its tunnel. */
const HALF_OPEN_MS = 10_000;
const STREAMS_MAX = [3, 100];
const ENDINGS = ["closed", "reset"] as const;

/** Returns false if the connection is refused. */
export function accept(servers: Servers, socket: SimSocket, instance: LocalInstance): boolean {
  if (servers.mode === "refuses") return false;
  const { protocol, service, id } = instance;
  const context = { requestId: "?", service, instance: id };
  const onFlaw = (flaw: string) => servers.application.onExecute(context, 0, flaw);
  if (protocol === "h2c" || protocol === "grpc") serveHttp2(servers, socket, instance, onFlaw);
  else new Http1Server(servers, socket, instance).listen(onFlaw);
  return true;
}

class Http1Server implements Channel {
  readonly socket: SimSocket;
  readonly instance: LocalInstance;
  readonly #servers: Servers;
  /** The latest request. */
  #served: Served | undefined;
  #isUnframed = false;
  #isTunnel: boolean;

  constructor(servers: Servers, socket: SimSocket, instance: LocalInstance) {
    this.#servers = servers;
    this.socket = socket;
    this.instance = instance;
    this.#isTunnel = instance.protocol === "tcp";
  }

  listen(onFlaw: (flaw: string) => void): void {
    const { socket } = this;
    const parser = new Http1Parser((fields) => {
      if (this.#isBusy) throw new ProtocolError("a request before the previous one was answered");
      if ("upgrade" in fields) {
        this.#isTunnel = true;
        socket.write("HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n");
        return undefined;
      }
      this.#served = new Served(this.#servers, this);
      return this.#served;
    });
    socket.onData = guarded((piece) => parser.feed(piece), onFlaw);
    socket.onReset = socket.onClose = () => this.#served?.lost();
    socket.onEnd = () => {
      parser.finish();
      if (!this.#isTunnel) this.#close("closed");
      else this.#servers.apps.loop.after(HALF_OPEN_MS, () => this.#close("reset"));
    };
  }

  begin(path: string): Sink {
    const { apps } = this.#servers;
    const served = this.#served;
    const isLast = this.#isTunnel || apps.has("instance closes", path);
    const writer = http1Writer(this.socket);
    return {
      head: (fields) => {
        const { "content-length": length, ...others } = fields;
        this.#isUnframed = isLast && length !== undefined && apps.has("body until close", path);
        const framed = this.#isUnframed ? { ...others, [UNTIL_CLOSE]: "yes" } : fields;
        writer.head(isLast ? { ...framed, connection: "close" } : framed);
      },
      body: writer.body,
      end: (trailers) => {
        writer.end(trailers);
        if (isLast) this.socket.end();
        apps.loop.after(IDLE_MS, () => {
          if (this.#served === served && !this.#isBusy && (isLast || !this.#isTunnel))
            this.#close("closed");
        });
      },
    };
  }

  drop(): void {
    this.#close(this.#servers.apps.pick(ENDINGS));
  }

  get #isBusy(): boolean {
    return this.#served !== undefined && this.#servers.inFlight.has(this.#served);
  }

  #close(how: (typeof ENDINGS)[number]): void {
    // A regular close would end a body that is not framed.
    if (how === "reset" || this.#isUnframed) this.socket.reset();
    else this.socket.close();
    this.#served?.lost();
  }
}

function serveHttp2(
  servers: Servers,
  socket: SimSocket,
  instance: LocalInstance,
  onFlaw: (flaw: string) => void,
): void {
  const { apps } = servers;
  const channelOf = (stream: Http2Stream): Channel => ({
    socket,
    instance,
    begin(path) {
      if (apps.has("instance reads no more", path)) stream.stopReading();
      // Without warning, it may cost requests whose bodies are too long to be sent again.
      if (apps.has("instance closes", path))
        session[servers.mode === "drops" ? "goAway" : "drain"]();
      return stream;
    },
    drop(isExecuted) {
      const how = apps.pick([...ENDINGS, "stream", "stream"] as const);
      if (how !== "stream") session.close(how);
      else stream.reset(isExecuted ? CODE.internal : CODE.refusedStream);
    },
  });
  const session: Http2Session = new Http2Session(socket, {
    windowBytes: apps.drawWindowBytes(),
    streamsMax: apps.pick(STREAMS_MAX),
    accept: (stream) => new Served(servers, channelOf(stream)),
    onFlaw,
  });
}
