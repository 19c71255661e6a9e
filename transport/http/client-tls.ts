/** The client's side of TLS to instances and to servers outside the mesh. */
import { X509Certificate } from "node:crypto";
import type net from "node:net";
import {
  connect,
  createSecureContext,
  getCACertificates,
  type PeerCertificate,
  type SecureContext,
} from "node:tls";
import type { ExternalTls } from "../../core/router/external-hosts.ts";

/** Parsing the authorities costs more than a handshake. */
const contexts = new WeakMap<readonly string[], WeakMap<object, SecureContext>>();
const ANONYMOUS = {};
let systemAuthorities: readonly string[] | undefined;

export function connectSecurely(options: net.NetConnectOpts, tls: ExternalTls): net.Socket {
  const { serverName, protocols, subjectAltNames = [], isUnverified = false } = tls;
  const checkServerIdentity = (_host: string, certificate: PeerCertificate) =>
    checkNames(certificate, subjectAltNames);
  const socket = connect({
    ...options,
    servername: serverName,
    ALPNProtocols: [...protocols],
    secureContext: contextOf(tls),
    // Explicit, so that NODE_TLS_REJECT_UNAUTHORIZED does not override a policy.
    rejectUnauthorized: !isUnverified,
    ...(subjectAltNames.length === 0 ? {} : { checkServerIdentity }),
  });
  // Not among the options that TLS passes on.
  return socket
    .setNoDelay(options.noDelay)
    .setKeepAlive(options.keepAlive, options.keepAliveInitialDelay);
}

function contextOf(tls: ExternalTls): SecureContext {
  const authorities = tls.authorities ?? trustedHere();
  const identity = tls.identity ?? ANONYMOUS;
  const known = contexts.get(authorities) ?? new WeakMap();
  const context = known.get(identity) ?? createSecureContext({ ca: [...authorities], ...identity });
  contexts.set(authorities, known.set(identity, context));
  return context;
}

/** Node's default leaves out the authorities that were added to the system. */
function trustedHere(): readonly string[] {
  systemAuthorities ??= [...new Set([...getCACertificates("system"), ...getCACertificates()])];
  return systemAuthorities;
}

function checkNames({ raw }: PeerCertificate, wanted: readonly string[]): Error | undefined {
  const certificate = new X509Certificate(raw);
  const listed = certificate.subjectAltName ?? "";
  // Node writes a value with special characters as a JSON string, with its commas escaped.
  const names = listed.split(", ").map((entry) => entry.replace(/(?<=^\w+:)".*"$/, unquoted));
  const covers = (name: string) =>
    name.startsWith("DNS:") &&
    certificate.checkHost(name.slice("DNS:".length), HOST_RULES) !== undefined;
  if (wanted.some((name) => names.includes(name) || covers(name))) return undefined;
  return new Error(`its certificate is for ${listed || "no name"}, not for ${wanted.join(" or ")}`);
}

const HOST_RULES = { subject: "never", partialWildcards: false } as const;

function unquoted(text: string): string {
  return JSON.parse(text);
}
