/** Adds the TLS that a BackendTLSPolicy requires to the targets of instances. */
import { GrapevineError } from "../../core/errors.ts";
import type { ExternalTls } from "../../core/router/external-hosts.ts";
import type { UpstreamTarget } from "../../transport/http/dial.ts";

/** The same object for each request, because the dialer remembers its key. */
const secured = new WeakMap<UpstreamTarget, WeakMap<ExternalTls, UpstreamTarget>>();

export function securedTarget(
  target: UpstreamTarget,
  tls: ExternalTls | GrapevineError,
  kind: "http" | "tcp",
): UpstreamTarget | GrapevineError {
  if (tls instanceof GrapevineError) return tls;
  // Tunnels and requests share a pool, so their difference must be in its key.
  if (kind === "tcp") return { ...target, tls: { ...tls, id: `${tls.id} for tunnels` } };
  const known = secured.get(target) ?? new WeakMap();
  const found = known.get(tls) ?? { ...target, tls: { ...tls, protocols: ["http/1.1"] } };
  secured.set(target, known.set(tls, found));
  return found;
}

/** Servers speak HTTP/2 over TLS only if the handshake has asked for it. */
export function http2Target(target: UpstreamTarget): UpstreamTarget {
  const { tls } = target;
  return tls === undefined ? target : { ...target, tls: { ...tls, protocols: ["h2"] } };
}
