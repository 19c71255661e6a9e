/** How a check connects to its instance. */
import type { UpstreamTarget } from "../../../transport/http/dial.ts";
import { type CheckSpec, describeTarget, type LocalTarget } from "../registration.ts";

/** A check asks whether the instance works. Who it is, a BackendTLSPolicy verifies for requests. */
export function checkedTarget(
  spec: CheckSpec,
  target: LocalTarget,
  isHttp2: boolean,
): UpstreamTarget {
  if (!("serverName" in spec)) return target;
  const { serverName } = spec;
  const protocols = [isHttp2 ? "h2" : "http/1.1"];
  return {
    ...target,
    tls: { id: "check", serverName, authorities: NOBODY, isUnverified: true, protocols },
  };
}

const NOBODY: readonly string[] = [];

export function authorityOf(target: UpstreamTarget): string {
  return target.tls?.serverName || ("unix" in target ? "localhost" : describeTarget(target));
}
