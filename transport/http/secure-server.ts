/** Terminates TLS for a listener: connections arrive encrypted and are passed on in clear text. */
import { constants } from "node:crypto";
import type { Socket } from "node:net";
import { createSecureContext, createServer, type SecureContext, type TLSSocket } from "node:tls";
import type { TlsEnd } from "../../core/tls/client-hello.ts";

/** Certificate and key for a host name, as PEM; undefined if there is none. */
export type CertificateFor = (
  host: string,
) => { readonly cert: string; readonly key: string } | undefined;

/** Whose certificates clients have to show. */
export interface ClientCertificates {
  /** Certificates of those who may issue them, as PEM. */
  readonly authorities: readonly string[];
  /** Clients without a valid one are served, too. */
  readonly isOptional: boolean;
}

const HANDSHAKE_TIMEOUT_MS = 10_000;
const CONTEXTS_MAX = 256;
/** In order of preference. */
const HTTP_PROTOCOLS = ["h2", "http/1.1", "http/1.0"];

/** Returns a function that accepts raw connections. `endFor` selects what handles one for this host. */
export function secureServer(
  certificateFor: CertificateFor,
  clients: ClientCertificates | undefined,
  endFor: (host: string) => TlsEnd | undefined,
  onSecure: (socket: TLSSocket, end: TlsEnd | undefined) => void,
): (socket: Socket) => void {
  // Nothing depends on the result of an optional check. Without authorities, no signature is
  // verified; Node.js would report a wrong one as an error of the connection.
  const authorities = clients?.isOptional === false ? [...clients.authorities] : [];
  // A resumed session would skip the check of the client's certificate, which may have expired.
  const secureOptions = clients?.isOptional === false ? constants.SSL_OP_NO_TICKET : 0;
  const ca = clients === undefined ? {} : { ca: authorities, secureOptions };
  const contexts = new Map<string, SecureContext>();
  const contextFor = (host: string): SecureContext | undefined => {
    const found = certificateFor(host.toLowerCase());
    if (found === undefined) return undefined;
    const known = contexts.get(found.cert);
    if (known !== undefined) return known;
    // Drops the contexts of certificates that have been renewed.
    if (contexts.size >= CONTEXTS_MAX) contexts.clear();
    const context = createSecureContext({ ...found, ...ca });
    contexts.set(found.cert, context);
    return context;
  };
  const endOf = (name: string | false | null) => endFor((name || "").toLowerCase());
  const server = createServer(
    {
      handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
      requestCert: clients !== undefined,
      rejectUnauthorized: clients?.isOptional === false,
      ALPNCallback: ({ servername, protocols }) => selectProtocol(endOf(servername), protocols),
      SNICallback: (host, done) => {
        const context = contextFor(host);
        if (context === undefined) done(new Error(`no certificate for ${host}`));
        else done(null, context);
      },
    },
    (socket) => onSecure(socket, endOf(socket.servername)),
  );
  server.on("tlsClientError", (_error, socket) => socket.destroy());
  let fallbackCert: string | undefined;
  return (socket) => {
    // For clients that send no host name, such as those that dial an IP address.
    const fallback = certificateFor("");
    // No client could resume its session with a new context.
    if (fallback !== undefined && fallback.cert !== fallbackCert) {
      fallbackCert = fallback.cert;
      server.setSecureContext({ ...fallback, ...ca });
    }
    server.emit("connection", socket);
  };
}

/** Selects from the protocols that the client offers (ALPN); undefined refuses it. */
function selectProtocol(end: TlsEnd | undefined, offered: readonly string[]): string | undefined {
  // A browser opens another connection for each WebSocket, and offers only HTTP/1.1 on it.
  if (end !== "bytes") return HTTP_PROTOCOLS.find((protocol) => offered.includes(protocol));
  // Clients speak HTTP/1.1 with a service that does not know ALPN, and some insist on a selection.
  return offered.includes("http/1.1") ? "http/1.1" : offered[0];
}
