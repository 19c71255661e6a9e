/** One request at a simulated instance, on whichever connection it arrives. */

import type { RawHeaders } from "../../core/http/message.ts";
import type { LocalInstance } from "../../core/view.ts";
import { type Application, type Serving, serve } from "../node/application.ts";
import { payloadOf } from "../workload/payload.ts";
import type { Applications } from "./applications.ts";
import { cutShort, type Fields, GRPC, type Reader, type Sink } from "./message.ts";
import type { SimSocket } from "./socket.ts";

/** "drops": connections and streams end at the worst moments. "refuses": nothing listens. */
export type SocketMode = "well" | "drops" | "refuses";

/** Around the time of the response, or while the connection is idle. */
const DROP_US_MAX = [5_000, 1_000_000] as const;

/** Shared by the instances of a machine. */
export interface Servers {
  readonly apps: Applications;
  readonly application: Application;
  readonly mode: SocketMode;
  /** Requests that are being read or answered. */
  readonly inFlight: Set<Served>;
}

/** The part of a connection that serves one request. */
export interface Channel {
  readonly socket: SimSocket;
  readonly instance: LocalInstance;
  /** Returns what takes the response. */
  begin(path: string): Sink;
  /** Ends the exchange, or its whole connection, without regard for the agent. */
  drop(isExecuted: boolean): void;
}

export class Served implements Reader {
  readonly #servers: Servers;
  readonly #channel: Channel;
  #serving: Serving | undefined;
  #hasRequest = false;
  #hasResponse = false;

  constructor(servers: Servers, channel: Channel) {
    this.#servers = servers;
    this.#channel = channel;
    servers.inFlight.add(this);
  }

  head(fields: Fields): void {
    const { apps, application } = this.#servers;
    const { service, id } = this.#channel.instance;
    const path = fields[":path"] as string;
    const isGrpc = fields["content-type"] === GRPC;
    const out = this.#sinkOf(path);
    if (apps.has("instance hints", path)) out.head({ ":status": "103", link: "</a>" });
    if (apps.has("instance stalls", path)) apps.stall(this.#channel.socket);
    const context = { requestId: path, service, instance: id };
    this.#serving = serve(
      application,
      context,
      { path, body: "chunked" },
      {
        onHead: ({ status, body }) => {
          const length = body === "chunked" ? {} : { "content-length": String(body) };
          out.head({ ":status": String(status), ...(isGrpc ? { "content-type": GRPC } : length) });
        },
        onBody: out.body,
        onEnd: (trailers) => {
          this.#hasResponse = true;
          this.#settle();
          out.end(isGrpc ? [...trailers, "grpc-status", "0"] : trailers);
        },
      },
    );
    const isEarly = fields[":method"] !== "GET" && apps.has("instance answers early", path);
    if (isEarly) this.#serving.execute();
    else if ("expect" in fields) out.head({ ":status": "100" });
  }

  body(chunk: Uint8Array): void {
    this.#serving?.writeBody(chunk);
  }

  end(trailers: RawHeaders): void {
    this.#hasRequest = true;
    this.#serving?.endBody(trailers);
    this.#settle();
  }

  lost(): void {
    this.#serving?.cancel();
    this.#servers.inFlight.delete(this);
  }

  #settle(): void {
    if (this.#hasRequest && this.#hasResponse) this.#servers.inFlight.delete(this);
  }

  #sinkOf(path: string): Sink {
    const { apps, mode } = this.#servers;
    const out = this.#channel.begin(path);
    const fate = mode === "drops" ? apps.below(6, path, 6) : -1;
    const drop = () => {
      apps.fleet.mark("instance drops a connection");
      this.#channel.drop(this.#serving?.isExecuted === true);
    };
    const withinUs = DROP_US_MAX[fate];
    if (withinUs !== undefined) apps.loop.after(apps.below(withinUs, path, 7) / 1_000, drop);
    if (fate !== DROP_US_MAX.length) return out;
    const bytes = apps.below(payloadOf(path)?.responseBytes ?? 0, path, 7);
    return cutShort(out, bytes, () => apps.loop.after(apps.below(3, path, 8), drop));
  }
}
