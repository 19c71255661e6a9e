/**
 * The agent's side of /v1/actors, for programs on this host that call or host actors. Hosted types
 * are in the directory while the connection is open: when it closes, other hosts own the keys at
 * once and pending calls fail.
 */
import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { type WebSocket, WebSocketServer } from "ws";
import { ACTOR_PROTOCOL } from "../../core/actors/wire.ts";
import {
  DEV_FIELD,
  MESSAGE_BYTES_MAX,
  PROTOCOL_FIELD,
  TRACES_FIELD,
  WORKLOAD_FIELD,
} from "../actors/actor-socket.ts";
import { DirectMessages } from "../actors/direct-messages.ts";
import { ActorSession, type ActorSessionOptions } from "./actor-session.ts";
import { closeClients } from "./close-clients.ts";
import { readDirectly } from "./direct-input.ts";
import { ApiError } from "./problem.ts";

const SESSIONS_MAX = 256;
const PING_INTERVAL_MS = 1_000;
/** A program that misses this many pings is considered frozen: its actors move to other hosts. */
const UNANSWERED_PINGS_MAX = 5;

export interface ActorSessionsOptions extends ActorSessionOptions {
  /** Default PING_INTERVAL_MS. */
  readonly pingIntervalMs?: number;
}

export class ActorSessions {
  readonly #options: ActorSessionsOptions;
  readonly #server = new WebSocketServer({
    noServer: true,
    maxPayload: MESSAGE_BYTES_MAX,
    perMessageDeflate: false,
  });

  constructor(options: ActorSessionsOptions) {
    this.#options = options;
    this.#server.on("headers", (fields) => {
      fields.push(
        `${PROTOCOL_FIELD}: ${ACTOR_PROTOCOL}`,
        `${TRACES_FIELD}: true`,
        `${DEV_FIELD}: ${options.isDev === true}`,
      );
    });
  }

  /** Takes over the connection; throws an ApiError if it cannot. */
  accept(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    if (this.#server.clients.size >= SESSIONS_MAX) {
      const message = `${SESSIONS_MAX} programs already use actors through this agent, which is the limit`;
      throw new ApiError("too_large", message, { status: 503 });
    }
    // Anyone who can open the socket may register any instance, and so call as any workload of this host.
    const workload = String(request.headers[WORKLOAD_FIELD] ?? "");
    this.#server.handleUpgrade(request, socket, head, (client) =>
      this.#serve(client, socket as Socket, workload),
    );
  }

  close(): Promise<void> {
    return closeClients(this.#server);
  }

  #serve(client: WebSocket, socket: Socket, workload: string): void {
    const { log } = this.#options;
    readDirectly(socket);
    const messages = new DirectMessages(client, socket, "server");
    const session = new ActorSession(client, messages, this.#options, workload);
    client.on("error", (error) => log.debug({ err: error }, "actor connection failed"));
    const pings = this.#ping(client, session);
    client.once("close", () => {
      clearInterval(pings);
      session.end();
    });
  }

  /** Disconnects a frozen program, so that its keys move to another host. */
  #ping(client: WebSocket, session: ActorSession): NodeJS.Timeout {
    const { log, pingIntervalMs = PING_INTERVAL_MS } = this.#options;
    let unanswered = 0;
    client.on("pong", () => {
      unanswered = 0;
    });
    // Counts pings instead of time, so that a frozen agent does not blame its clients.
    return setInterval(() => {
      // A program that only calls holds up no one, however long it computes.
      if (!session.isHosting) unanswered = 0;
      if (unanswered < UNANSWERED_PINGS_MAX) {
        unanswered += 1;
        client.ping();
        return;
      }
      log.warn(`closed an actor connection: ${unanswered} pings were not answered`);
      client.terminate();
    }, pingIntervalMs);
  }
}
