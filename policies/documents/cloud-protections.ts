/**
 * The settings of clouds' load balancers. They name no target, since a Gateway or an annotation refers
 * to them, and most of their fields protect nothing.
 */
import { isRecord } from "../../core/trust/fields.ts";
import { valueAt } from "./fields.ts";

const CLOUDS: readonly (readonly [RegExp, string])[] = [
  [/^(?:cloud\.google\.com|networking\.gke\.io)$/, "GKE"],
  [/^(?:gateway|elbv2)\.k8s\.aws$|^eks\.amazonaws\.com$/, "AWS"],
  [/^(?:alb\.networking|appgw\.ingress)\.azure\.io$/, "Azure"],
];

const PROTECTING_FIELD =
  /^(?:iap|ingress|sslPolicy|redirectToHttps|sourceRanges|inboundCIDRs|signedUrlKeys)$|^(?:waf|shield|jwt|prefixLists|securityGroup|mutualAuth|authenticate)|securityPolicy$/i;
const DEPTH_MAX = 8;

/** Such as "GKE's BackendConfig, which sets iap,"; undefined if the object protects nothing. */
export function describeCloudProtection(
  group: string,
  kind: string,
  input: unknown,
): string | undefined {
  const cloud = CLOUDS.find(([pattern]) => pattern.test(group))?.[1];
  const field = cloud && findProtectingField(valueAt(input, "spec"), DEPTH_MAX);
  return field && `${cloud}'s ${kind}, which sets ${field},`;
}

function findProtectingField(value: unknown, depth: number): string | undefined {
  if (depth === 0 || !(isRecord(value) || Array.isArray(value))) return undefined;
  for (const [name, inner] of Object.entries(value)) {
    if (inner === null || valueAt(inner, "enabled") === false) continue;
    if (PROTECTING_FIELD.test(name) || (name === "scheme" && inner === "internal")) return name;
    const found = findProtectingField(inner, depth - 1);
    if (found !== undefined) return found;
  }
  return undefined;
}
