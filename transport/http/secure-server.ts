/**
 * Terminates TLS for a listener: connections arrive encrypted and are passed on in clear text. OpenSSL is called directly
 * where that is possible, and otherwise through Node's sockets.
 */
import { constants } from "node:crypto";
import type { Socket } from "node:net";
import { createServer, type TLSSocket, type TlsOptions } from "node:tls";
import type { TlsEnd } from "../../core/tls/client-hello.ts";
import { acceptConn } from "../loop/net-conn.ts";
import { loadOpenSsl, type OpenSsl } from "../tls/openssl.ts";
import { ServerContext } from "../tls/session.ts";
import { type Accept, acceptTls } from "../tls/tls-conn.ts";

/** As PEM. */
interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

/**
 * At most one for each type of key. `host` is "" for clients that send no name, as when they dial an
 * address.
 */
export type CertificateFor = (host: string) => readonly KeyPair[] | KeyPair | undefined;

/** Whose certificates clients have to show. */
export interface ClientCertificates {
  /** Certificates of those who may issue them, as PEM. */
  readonly authorities: readonly string[];
  /** Clients without a valid one are served, too. */
  readonly isOptional: boolean;
}

const HANDSHAKE_TIMEOUT_MS = 10_000;
const RESET_IDLE_MS = 2_000;
const SERVERS_MAX = 256;
/** In order of preference. */
const HTTP_PROTOCOLS = ["h2", "http/1.1", "http/1.0"];

/** Takes a raw connection, with the host name in its first message and the bytes that were read from it. */
type Decrypt = (socket: Socket, host: string, first: Buffer) => void;

interface Termination {
  /** With the certificates and keys. */
  readonly options: TlsOptions;
  readonly chooseProtocol: (host: string, offered: readonly string[]) => string | undefined;
  readonly onSecure: (accept: Accept, host: string) => void;
}

/** `endFor` selects what handles a connection for this host. `onSecure` must call `accept`. */
export function secureServer(
  certificateFor: CertificateFor,
  clients: ClientCertificates | undefined,
  endFor: (host: string) => TlsEnd | undefined,
  onSecure: (accept: Accept, end: TlsEnd | undefined) => void,
): Decrypt {
  // Each set of certificates has a server of its own, because an SNICallback loses the selected protocol
  // (ALPN) when the client has to repeat its hello (HelloRetryRequest).
  const servers = new Map<string, Decrypt>();
  const serverFor = (pairs: readonly KeyPair[]): Decrypt => {
    const cert = pairs.map((pair) => pair.cert);
    const key = pairs.map((pair) => pair.key);
    const known = servers.get(cert.join(""));
    if (known !== undefined) return known;
    // Drops the servers of certificates that have been renewed.
    if (servers.size >= SERVERS_MAX) servers.clear();
    const termination: Termination = {
      options: { ...clientOptions(clients), cert, key },
      chooseProtocol: (host, offered) => selectProtocol(endFor(host), offered),
      onSecure: (accept, host) => onSecure(accept, endFor(host)),
    };
    const { openssl } = loadOpenSsl();
    const server =
      openssl === undefined ? serveByNode(termination) : serveDirectly(openssl, termination);
    servers.set(cert.join(""), server);
    return server;
  };
  return (socket, host, first) => {
    const pairs = [certificateFor(host.toLowerCase()) ?? []].flat();
    if (pairs.length === 0) socket.destroy();
    else serverFor(pairs)(socket, host.toLowerCase(), first);
  };
}

function clientOptions(clients: ClientCertificates | undefined): TlsOptions {
  if (clients === undefined) return { requestCert: false, rejectUnauthorized: false };
  // Nothing depends on the result of an optional check. Without authorities, no signature is
  // verified; Node.js would report a wrong one as an error of the connection.
  if (clients.isOptional) return { requestCert: true, rejectUnauthorized: false, ca: [] };
  return {
    requestCert: true,
    rejectUnauthorized: true,
    ca: [...clients.authorities],
    // A resumed session would skip the check of the client's certificate, which may have expired.
    secureOptions: constants.SSL_OP_NO_TICKET,
  };
}

function serveDirectly(openssl: OpenSsl, termination: Termination): Decrypt {
  const { options, chooseProtocol, onSecure } = termination;
  const context = new ServerContext(openssl, options);
  return (socket, host, first) => {
    acceptTls((handler) => acceptConn(socket, handler, first), {
      context,
      serverName: host,
      chooseProtocol: (offered) => chooseProtocol(host, offered),
      handshakeTimeoutMs: HANDSHAKE_TIMEOUT_MS,
      onSecure: (accept) => onSecure(accept, host),
    });
  };
}

function serveByNode({ options, chooseProtocol, onSecure }: Termination): Decrypt {
  // Node forgets the name when a session of TLS 1.2 is resumed.
  const hosts = new WeakMap<Socket, string>();
  const hostOf = (secure: unknown) => hosts.get((secure as { _parent: Socket })._parent) ?? "";
  const server = createServer({
    ...options,
    handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
    ALPNCallback({ protocols }) {
      return chooseProtocol(hostOf(this), protocols);
    },
  });
  server.on("secureConnection", (socket) => {
    socket.servername = hostOf(socket);
    // Node leaves the connection open after an invalid record.
    socket.on("error", () => socket.destroy());
    setImmediate(closeIfReset, socket);
    onSecure((handler) => acceptConn(socket, handler), socket.servername);
  });
  server.on("tlsClientError", (_error, socket) => socket.destroy());
  return (socket, host, first) => {
    hosts.set(socket, host);
    socket.unshift(first);
    server.emit("connection", socket);
  };
}

/**
 * Node reports nothing if a reset keeps it from sending the session tickets, which follow the handshake, and never
 * completes a write afterwards. What the client has sent before is still delivered.
 */
function closeIfReset(socket: TLSSocket): void {
  // `remoteAddress` remembers its first answer.
  const { _handle: handle } = socket as unknown as {
    readonly _handle?: { getpeername?(address: object): number } | null;
  };
  const isReset = (handle?.getpeername?.({}) ?? 0) !== 0;
  if (isReset) socket.setTimeout(RESET_IDLE_MS, () => socket.destroy());
}

/** Selects from the protocols that the client offers (ALPN); undefined refuses it. */
function selectProtocol(end: TlsEnd | undefined, offered: readonly string[]): string | undefined {
  // A browser opens another connection for each WebSocket, and offers only HTTP/1.1 on it.
  if (end !== "bytes") return HTTP_PROTOCOLS.find((protocol) => offered.includes(protocol));
  // Clients speak HTTP/1.1 with a service that does not know ALPN, and some insist on a selection.
  return offered.includes("http/1.1") ? "http/1.1" : offered[0];
}
