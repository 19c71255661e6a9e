/**
 * WebSockets that stream events and log lines, one JSON value per message. A slow consumer loses
 * messages, so that it cannot exhaust the agent's memory; {"type":"lagged","missed":N} then reports
 * the gap.
 */
import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { type WebSocket, WebSocketServer } from "ws";
import type { EventBus } from "../telemetry/events.ts";
import { LOG_THRESHOLDS, type Log } from "../telemetry/log.ts";
import { closeClients } from "./close-clients.ts";
import { ApiError } from "./problem.ts";
import { QueryParameters } from "./query.ts";

const CONSUMERS_MAX = 64;
/** Buffer for each consumer; about ten thousand events. */
const BUFFERED_BYTES_MAX = 1024 * 1024;
/** Consumers send nothing. */
const MESSAGE_BYTES_MAX = 1_024;
const REPLAY_MAX = 1_000;

/** Starts sending to a consumer; returns a function that stops. */
type Feed = (send: (text: string) => void) => () => void;

export interface StreamSources {
  readonly events: EventBus;
  readonly log: Log;
}

export class Streams {
  readonly #sources: StreamSources;
  readonly #bufferedMax: number;
  readonly #server = new WebSocketServer({
    noServer: true,
    maxPayload: MESSAGE_BYTES_MAX,
    perMessageDeflate: false,
  });

  constructor(sources: StreamSources, bufferedBytesMax = BUFFERED_BYTES_MAX) {
    this.#sources = sources;
    this.#bufferedMax = bufferedBytesMax;
  }

  /** True if the path is a WebSocket of this class. */
  static serves(pathname: string): boolean {
    return pathname === "/v1/events" || pathname === "/v1/logs";
  }

  /** Takes over the connection; throws an ApiError if it cannot. */
  accept(request: IncomingMessage, socket: Duplex, head: Buffer, url: URL): void {
    const feed = this.#feedOf(url);
    if (this.#server.clients.size >= CONSUMERS_MAX) {
      const message = `${CONSUMERS_MAX} consumers are connected, which is the limit`;
      throw new ApiError("too_large", message, { status: 503 });
    }
    this.#server.handleUpgrade(request, socket, head, (client) => this.#serve(client, feed));
  }

  close(): Promise<void> {
    return closeClients(this.#server);
  }

  #feedOf(url: URL): Feed {
    const { events, log } = this.#sources;
    if (url.pathname === "/v1/events") {
      const replay = new QueryParameters(url.searchParams, ["replay"]).integer(
        "replay",
        0,
        REPLAY_MAX,
        0,
      );
      return (send) => {
        for (const event of events.recent(replay)) send(JSON.stringify(event));
        return events.subscribe((event) => send(JSON.stringify(event)));
      };
    }
    const query = new QueryParameters(url.searchParams, ["level", "replay"]);
    const level = query.oneOf("level", LOG_THRESHOLDS, "info");
    const replay = query.integer("replay", 0, REPLAY_MAX, 0);
    return (send) => {
      for (const line of log.recent(level, replay)) send(line);
      return log.subscribe(level, send);
    };
  }

  #serve(client: WebSocket, feed: Feed): void {
    let missed = 0;
    const tellGap = () => {
      if (missed === 0 || client.readyState !== client.OPEN) return;
      if (client.bufferedAmount > this.#bufferedMax / 2) return;
      const text = JSON.stringify({ type: "lagged", missed });
      missed = 0;
      client.send(text, tellGap);
    };
    const send = (text: string) => {
      if (client.readyState !== client.OPEN) return;
      tellGap();
      if (missed > 0 || client.bufferedAmount + text.length > this.#bufferedMax) missed += 1;
      else client.send(text, tellGap);
    };
    client.on("error", () => client.terminate());
    const unsubscribe = feed(send);
    client.once("close", unsubscribe);
  }
}
