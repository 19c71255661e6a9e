import type { ClientContext, ListenedConnection } from "../../core/outbound/client-context.ts";
import type { FixedMode, ListenerMode } from "../../core/outbound/destination.ts";
import { Http1Downstream } from "../../core/outbound/http1-downstream.ts";
import { TcpDownstream } from "../../core/outbound/tcp-downstream.ts";
import type { ProxyUser } from "../../core/router/front.ts";
import type { TlsEnd } from "../../core/tls/client-hello.ts";
import type { ServiceKey, ServiceProtocol } from "../../core/types.ts";
import { type AcceptedSocket, asSocket } from "../loop/bare-socket.ts";
import { acceptConn } from "../loop/net-conn.ts";
import { resetSocket } from "../reset-socket.ts";
import type { Accept } from "../tls/tls-conn.ts";
import {
  type CapturedCall,
  type Listener,
  type ListenerOptions,
  ListenerServer,
  type ReplaceableListener,
} from "./listener-server.ts";
import { type CertificateFor, type ClientCertificates, secureServer } from "./secure-server.ts";
import { readServerName } from "./server-name.ts";

export type { ListenerMode } from "../../core/outbound/destination.ts";
export type {
  CapturedCall,
  Listener,
  ListenerEvent,
  ListenerLimits,
  ListenerOptions,
  ReplaceableListener,
} from "./listener-server.ts";

export interface HttpListenerOptions extends ListenerOptions {
  readonly mode: ListenerMode;
  /**
   * Returns the protocol of a service, for CONNECT: requests to HTTP services are routed
   * individually, everything else is forwarded as bytes. By default, no protocol is known.
   */
  readonly protocolOf?: (service: ServiceKey, port: number) => ServiceProtocol | undefined;
  /** The user whom this value of Proxy-Authorization names. */
  readonly userOf?: (authorization: string) => ProxyUser | undefined;
}

export interface TcpListenerOptions extends ListenerOptions {
  /** Read for each connection. */
  readonly mode: FixedMode;
}

export interface CaptureListenerOptions extends ListenerOptions {
  readonly user: ProxyUser | undefined;
  /** What the client has dialled, as one object for each destination; undefined resets the connection. */
  readonly callOf: (socket: AcceptedSocket) => CapturedCall | undefined;
  /** Takes a callback for when calls are over, for as long as the listener has connections. */
  readonly watchers?: Set<() => void>;
}

export interface TlsListenerOptions extends ListenerOptions {
  readonly certificateFor: CertificateFor;
  /** Undefined: they need none. */
  readonly clientCertificates?: ClientCertificates | undefined;
  /** Selects what handles a connection for this host; undefined refuses it. */
  readonly endFor: (host: string) => TlsEnd | undefined;
  /** For HTTPS. */
  readonly mode: ListenerMode;
  /** For everything else. */
  readonly tcpMode: FixedMode;
}

/** Busy clients learn from a response that their connection ends, so only idle ones are closed after this. */
const NOTICE_MS = 1_000;

/** Rejects with address_in_use, invalid_argument or config_invalid if it cannot listen. */
export function createHttpListener(options: HttpListenerOptions): Promise<ReplaceableListener> {
  const server = new ListenerServer(options, true, (socket) => {
    serveHttp((client) => acceptConn(socket, client), server, options);
  });
  return server.listen(options.host, options.port);
}

/** Each connection is one tunnel. Rejects like createHttpListener. */
export function createTcpListener(options: TcpListenerOptions): Promise<ReplaceableListener> {
  const { mode } = options;
  const server = new ListenerServer(options, false, (socket) => {
    serveBytes((client) => acceptConn(socket, client), server, options, mode);
  });
  return server.listen(options.host, options.port);
}

/** For connections that the system has redirected. Rejects like createHttpListener. */
export function createCaptureListener(options: CaptureListenerOptions): Promise<Listener> {
  const { requests, user, callOf, watchers } = options;
  const contexts = new WeakMap<CapturedCall, ClientContext>();
  const closeEnded = () => {
    const ended = server.connectionsOf((call) => call?.isOver === true);
    const close = () => {
      for (const client of ended) if (client.entry !== undefined) client.drain();
    };
    if (ended.length > 0) setTimeout(close, NOTICE_MS).unref();
  };
  const onClosed = (client: ListenedConnection) => {
    server.forget(client);
    if (server.connections() === 0) watchers?.delete(closeEnded);
  };
  const server = new ListenerServer({ ...options, noticeMs: NOTICE_MS }, false, (socket) => {
    const call = callOf(socket);
    if (call === undefined) {
      resetSocket(asSocket(socket).on("error", () => {}));
      return;
    }
    const { mode, isHttp } = call;
    let context = contexts.get(call);
    if (context === undefined) {
      context = contextOf(call, server.context(options, mode), { user, onClosed });
      contexts.set(call, context);
    }
    const client = isHttp
      ? new Http1Downstream(requests, context)
      : new TcpDownstream(requests, context, mode);
    server.add(client, call);
    if (call.isOver !== undefined) watchers?.add(closeEnded);
    client.attach(acceptConn(socket, client));
  });
  return server.listen(options.host, options.port);
}

/** A connection whose call is over ends after its current request, so that its client dials again. */
function contextOf(
  call: CapturedCall,
  shared: ClientContext,
  own: Pick<ClientContext, "user" | "onClosed">,
): ClientContext {
  return Object.create(shared, {
    mode: { value: call.mode },
    user: { value: own.user },
    onClosed: { value: own.onClosed },
    isPinned: { get: () => call.mode.kind === "service" && call.mode.instance !== undefined },
    isDraining: { get: () => call.isOver === true || shared.isDraining },
    isRetiring: { get: () => call.isOver === true || shared.isRetiring },
  });
}

/**
 * The host name in the client's TLS handshake selects the service. Rejects like createHttpListener.
 */
export function createTlsListener(options: TlsListenerOptions): Promise<ReplaceableListener> {
  const { certificateFor, clientCertificates, endFor, tcpMode } = options;
  const decrypt = secureServer(certificateFor, clientCertificates, endFor, (accept, end) => {
    if (end === "bytes") serveBytes(accept, server, options, tcpMode);
    else serveHttp(accept, server, options);
  });
  const server = new ListenerServer(options, false, (accepted) => {
    const socket = asSocket(accepted);
    readServerName(socket, (name, first) => {
      const end = endFor(name);
      if (end === undefined) resetSocket(socket);
      else if (end === "passthrough") {
        serveBytes((client) => acceptConn(socket, client, first), server, options, tcpMode, name);
      } else decrypt(socket, name, first);
    });
  });
  return server.listen(options.host, options.port);
}

function serveHttp(
  accept: Accept,
  server: ListenerServer,
  options: ListenerOptions & { readonly mode: ListenerMode },
): void {
  const client = new Http1Downstream(options.requests, server.context(options, options.mode));
  server.add(client);
  client.attach(accept(client));
}

function serveBytes(
  accept: Accept,
  server: ListenerServer,
  options: ListenerOptions & { readonly mode: ListenerMode },
  mode: FixedMode,
  serverName?: string,
): void {
  // HTTP connections to the same port share the context, and take their mode from it.
  const context = server.context(options, options.mode);
  const client = new TcpDownstream(options.requests, context, mode, serverName);
  server.add(client);
  client.attach(accept(client));
}
