/** The policies in force for a service, in words. */

import { isActorService } from "../../core/actors/definition.ts";
import { RESPONSE_HEAD_IDLE_MS } from "../../core/limits.ts";
import type { ServiceSettings } from "../../core/router/service-settings.ts";
import type { ServiceKey } from "../../core/types.ts";
import type { LocalInstance } from "../../core/view.ts";
import type { MeshNode } from "../../node/mesh-node.ts";
import type { ServiceDetail } from "../../observe/contract.ts";
import { formatDuration, shortService } from "../../observe/format.ts";
import { BREAKER_DEFAULTS } from "../../policies/breaker.ts";
import { OWN_GROUP } from "../../policies/documents/kind-schema.ts";
import { groupedBy } from "../../policies/documents/policy-index.ts";
import { describePolicies } from "../../policies/kinds.ts";
import { reachOf } from "../../policies/reach.ts";
import { RETRY_DEFAULTS } from "../../policies/retry.ts";
import { describeRule } from "./policy-words.ts";

type Policies = ServiceDetail["policies"];

type Source = Pick<MeshNode<LocalInstance>, "routing" | "faults" | "serviceSettings" | "policies">;

/** Its routes, what protects it, what its parents add, and then its settings. */
export function policiesInForce(service: ServiceKey, node: Source): Policies {
  const rules = node.routing
    .routesOf(service)
    .flatMap((route) => route.rules.map((_rule, at) => describeRule(route, at, service)));
  const settings = node.serviceSettings.find(service);
  const own = settingRows(settings);
  const inherited = node.routing.parentsOf(service).flatMap((parent) => {
    const changed = settingRows(node.serviceSettings.find(service, parent)).filter(
      ({ name, value }) => {
        return !own.some((row) => row.name === name && row.value === value);
      },
    );
    const through = `for calls of ${shortService(parent)}`;
    const rows = [...protectionRows(parent, node), ...changed];
    return rows.map(({ name, value }) => ({ name, value: `${through}: ${value}` }));
  });
  return [
    ...rules.map((value) => ({ name: "Route", value })),
    ...protectionRows(service, node),
    ...inherited,
    ...(isActorService(service) ? [{ name: "Balancing", value: "by the actor's key" }] : own),
  ];
}

/** By service, or by "NAMESPACE/*". */
const reaching = groupedBy((policy) => (policy.group === OWN_GROUP ? reachOf(policy) : []));

function protectionRows(service: ServiceKey, node: Source): Policies {
  const targets = [service, `${service.slice(0, service.indexOf("/"))}/*`];
  const policies = targets.flatMap((target) => reaching(node.policies.enforced(), target));
  const faults = node.faults.active.filter(({ services }) => services.includes(service));
  return [
    ...describePolicies(policies),
    ...faults.map(({ name, effect }) => ({ name: "Fault", value: `Fault ${name}: ${effect}` })),
  ];
}

function settingRows(settings: ServiceSettings): Policies {
  const { source, keySource, retryShare, retriesPerSecondMin, slowStartMs } = settings;
  const { openBaseMs, openMaxMs } = BREAKER_DEFAULTS;
  const zone = settings.prefersZone ? "prefers the caller's zone" : "ignores zones";
  const rows = {
    ...(source === null ? {} : { Settings: source }),
    Balancing:
      keySource === undefined
        ? "the faster of two random instances; by key if grapevine-key is sent"
        : `by a hash of ${keySource}`,
    Locality: settings.isConfined ? `${zone}, and never leaves its region` : zone,
    Retries: `up to ${RETRY_DEFAULTS.attemptsMax - 1}, if the request did not run or is safe to retry`,
    "Retry budget": `${Number((retryShare * 100).toFixed(2))}% of the requests, plus ${retriesPerSecondMin} a second`,
    Hedging: settings.hedges ? "sends a slow safe request to a second instance" : "off",
    Breaker: settings.ejects
      ? `ejects an instance that fails more than the others, for ${formatDuration(openBaseMs)} to ${formatDuration(openMaxMs)}`
      : "off: no instance is ejected",
    "Slow start": slowStartMs === 0 ? "off" : formatDuration(slowStartMs),
    Admission: describeAdmission(settings),
    "Response timeout": `${RESPONSE_HEAD_IDLE_MS / 1_000} s without a response head`,
  };
  return Object.entries(rows).map(([name, value]) => ({ name, value }));
}

const ADMISSION = {
  auto: "refuses what an overloaded instance would answer too late",
  observe: "reports overload, but refuses nothing for it",
  off: "does not look for overload",
} as const;

function describeAdmission({ admission }: ServiceSettings): string {
  const { mode, concurrentMax, isSheddable } = admission;
  const most = Number.isFinite(concurrentMax) ? `; at most ${concurrentMax} at an instance` : "";
  return `${ADMISSION[mode]}${most}${isSheddable === undefined ? "" : "; sheddable requests go first"}`;
}
