/** Terminates TLS for a listener: connections arrive encrypted and are passed on in clear text. */
import { constants } from "node:crypto";
import type { Socket } from "node:net";
import { createServer, type Server, type TLSSocket, type TlsOptions } from "node:tls";
import type { TlsEnd } from "../../core/tls/client-hello.ts";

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
const SERVERS_MAX = 256;
/** In order of preference. */
const HTTP_PROTOCOLS = ["h2", "http/1.1", "http/1.0"];

/**
 * Returns a function that accepts a raw connection, with the host name in its first message. `endFor`
 * selects what handles a connection for this host.
 */
export function secureServer(
  certificateFor: CertificateFor,
  clients: ClientCertificates | undefined,
  endFor: (host: string) => TlsEnd | undefined,
  onSecure: (socket: TLSSocket, end: TlsEnd | undefined) => void,
): (socket: Socket, host: string) => void {
  // Nothing depends on the result of an optional check. Without authorities, no signature is
  // verified; Node.js would report a wrong one as an error of the connection.
  const authorities = clients?.isOptional === false ? [...clients.authorities] : [];
  // A resumed session would skip the check of the client's certificate, which may have expired.
  const secureOptions = clients?.isOptional === false ? constants.SSL_OP_NO_TICKET : 0;
  const ca = clients === undefined ? {} : { ca: authorities, secureOptions };
  // Node forgets the name when a session of TLS 1.2 is resumed.
  const hosts = new WeakMap<Socket, string>();
  const hostOf = (secure: unknown) => hosts.get((secure as { _parent: Socket })._parent) ?? "";
  const options: TlsOptions = {
    ...ca,
    handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
    requestCert: clients !== undefined,
    rejectUnauthorized: clients?.isOptional === false,
    ALPNCallback({ protocols }) {
      return selectProtocol(endFor(hostOf(this)), protocols);
    },
  };
  // Each set of certificates has a server of its own, because an SNICallback loses the selected protocol
  // (ALPN) when the client has to repeat its hello (HelloRetryRequest).
  const servers = new Map<string, Server>();
  const serverFor = (pairs: readonly KeyPair[]): Server => {
    const cert = pairs.map((pair) => pair.cert);
    const key = pairs.map((pair) => pair.key);
    const known = servers.get(cert.join(""));
    if (known !== undefined) return known;
    // Drops the servers of certificates that have been renewed.
    if (servers.size >= SERVERS_MAX) servers.clear();
    const server = createServer({ ...options, cert, key }, (socket) => {
      socket.servername = hostOf(socket);
      // Node leaves the connection open after an invalid record.
      socket.on("error", () => socket.destroy());
      onSecure(socket, endFor(socket.servername));
    });
    server.on("tlsClientError", (_error, socket) => socket.destroy());
    servers.set(cert.join(""), server);
    return server;
  };
  return (socket, host) => {
    hosts.set(socket, host.toLowerCase());
    const pairs = [certificateFor(host.toLowerCase()) ?? []].flat();
    if (pairs.length === 0) socket.destroy();
    else serverFor(pairs).emit("connection", socket);
  };
}

/** Selects from the protocols that the client offers (ALPN); undefined refuses it. */
function selectProtocol(end: TlsEnd | undefined, offered: readonly string[]): string | undefined {
  // A browser opens another connection for each WebSocket, and offers only HTTP/1.1 on it.
  if (end !== "bytes") return HTTP_PROTOCOLS.find((protocol) => offered.includes(protocol));
  // Clients speak HTTP/1.1 with a service that does not know ALPN, and some insist on a selection.
  return offered.includes("http/1.1") ? "http/1.1" : offered[0];
}
