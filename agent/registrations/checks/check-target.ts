/** How a check connects to its instance. */
import { isIP } from "node:net";
import { parseAuthority } from "../../../core/http/authority.ts";
import type { UpstreamTarget } from "../../../transport/http/dial.ts";
import {
  type CheckRequest,
  type CheckSpec,
  describeTarget,
  type LocalTarget,
} from "../registration.ts";

/** A check asks whether the instance works. Who it is, a BackendTLSPolicy verifies for requests. */
export function checkedTarget(
  spec: CheckSpec,
  target: LocalTarget,
  isHttp2: boolean,
): UpstreamTarget {
  if (!("serverName" in spec)) return target;
  const serverName = spec.serverName || nameIn(spec.host);
  const protocols = [isHttp2 ? "h2" : "http/1.1"];
  return {
    ...target,
    tls: { id: "check", serverName, authorities: NOBODY, isUnverified: true, protocols },
  };
}

const NOBODY: readonly string[] = [];

/** TLS does not allow an address as the server's name. */
function nameIn(authority = ""): string {
  const { host = "" } = parseAuthority(authority) ?? {};
  return isIP(host) === 0 ? host : "";
}

export function authorityOf(target: UpstreamTarget, { host }: CheckRequest): string {
  if (host !== undefined) return host;
  return target.tls?.serverName || ("unix" in target ? "localhost" : describeTarget(target));
}
