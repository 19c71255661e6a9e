/** The interface between a listener and its connections. */
import type { ListEntry } from "../collections/linked-list.ts";
import type { GrapevineError, RequestErrorCode } from "../errors.ts";
import type { RequestHead } from "../http/message.ts";
import { NO_FIELDS } from "../http/syntax.ts";
import type { MeshTarget } from "../names.ts";
import type { ProxyUser } from "../router/front.ts";
import type { ServiceKey, ServiceProtocol } from "../types.ts";
import type { ListenerMode } from "./destination.ts";

export interface ConnectionLimits {
  /** From the first byte of a request to the end of its head. */
  readonly headTimeoutMs: number;
  /** Between requests. */
  readonly idleTimeoutMs: number;
  /** After the client has half-closed the connection, while its response makes no progress. */
  readonly halfCloseGraceMs: number;
}

export const CONNECTION_LIMITS: ConnectionLimits = {
  headTimeoutMs: 10_000,
  idleTimeoutMs: 75_000,
  halfCloseGraceMs: 1_000,
};

/** Shared by all connections of a listener. */
export interface ClientContext {
  readonly mode: ListenerMode;
  readonly name: string;
  /** Set if the listener itself knows who calls, as one inside a container does. */
  readonly user?: ProxyUser | undefined;
  readonly limits: ConnectionLimits;
  readonly isDraining: boolean;
  /** Each response is the last on its connection. */
  readonly isRetiring: boolean;
  /** Its clients have dialled one instance. They look for another only once their connection has ended. */
  readonly isPinned?: boolean;
  /** Hosts whose web pages may use a listener for local programs: NAME, *.DOMAIN or *. */
  readonly allowedHosts?: readonly string[] | undefined;
  /** Whether the forwarding fields of this client are believed. By default, nobody's are. */
  isTrustedProxy?(address: string): boolean;
  protocolOf(service: ServiceKey, port: number): ServiceProtocol | undefined;
  /** What a host outside .mesh names in the mesh, for a caller of this namespace, or else of the agent's. */
  readonly aliasOf?: ((host: string, namespace?: string) => MeshTarget | undefined) | undefined;
  /** Returns the user that this Proxy-Authorization value names. */
  userOf(authorization: string): ProxyUser | undefined;
  /** Whether the address is that of this listener. */
  isOwnAddress(host: string, port: number): boolean;
  onClientFault(remote: string, code: RequestErrorCode, message: string): void;
  onClosed(connection: ListenedConnection): void;
  /** Runs the callback once, at the end of the event-loop turn. */
  flushSoon(callback: () => void): void;
}

/** Whether the connection must end with this failure, as one to the instance itself would have. */
export function endsConnection(context: ClientContext, { status }: GrapevineError): boolean {
  return context.isPinned === true && status >= 500;
}

/** A connection, as seen by its listener. */
export interface ListenedConnection {
  /** Its place among the open connections of its listener. */
  entry: ListEntry<unknown> | undefined;
  /** The listener is stopping: closes the connection once it is idle. */
  drain(): void;
  destroy(): void;
  /** Called about once a second to enforce deadlines. */
  onSweep(now: number): void;
}

/** The head of a request that consists of raw bytes in both directions. */
export function tunnelHead(authority: string): RequestHead {
  return {
    kind: "tcp",
    method: "CONNECT",
    path: "",
    authority,
    headers: NO_FIELDS,
    body: "chunked",
    upgrade: undefined,
    expectContinue: false,
  };
}
