/** The policies in force for a service, in words, read from the tables that requests go through. */
import { isActorService } from "../../core/actors/definition.ts";
import { RESPONSE_HEAD_IDLE_MS } from "../../core/limits.ts";
import type { PolicyDocument } from "../../core/policy.ts";
import type { ServiceSettings } from "../../core/router/service-settings.ts";
import type { ServiceKey } from "../../core/types.ts";
import type { ServiceDetail } from "../../observe/contract.ts";
import { formatDuration, shortService } from "../../observe/format.ts";
import { BREAKER_DEFAULTS } from "../../policies/breaker.ts";
import type { CompiledRouting } from "../../policies/compiled-routing.ts";
import type { ActiveFault } from "../../policies/faults/injection.ts";
import { RETRY_DEFAULTS } from "../../policies/retry.ts";
import { describeAccess, describeData, describeLimit, describeRule } from "./policy-words.ts";

type Policies = ServiceDetail["policies"];

export interface PolicyTables {
  readonly routing: Pick<CompiledRouting, "routesOf" | "parentsOf">;
  readonly faults: readonly ActiveFault[];
  settingsOf(service: ServiceKey, parent?: ServiceKey): ServiceSettings;
  /** The AccessPolicy objects that select the service. */
  accessOf(service: ServiceKey): readonly PolicyDocument[];
  limitsOf(service: ServiceKey): readonly PolicyDocument[];
  dataOf?(service: ServiceKey): readonly PolicyDocument[];
}

/** Its routes, what protects it, what its parents add, and then its settings. */
export function policiesInForce(service: ServiceKey, tables: PolicyTables): Policies {
  const rules = tables.routing
    .routesOf(service)
    .flatMap((route) => route.rules.map((_rule, at) => describeRule(route, at, service)));
  const settings = tables.settingsOf(service);
  const own = settingRows(settings);
  const inherited = tables.routing.parentsOf(service).flatMap((parent) => {
    const changed = settingRows(tables.settingsOf(service, parent)).filter(({ name, value }) => {
      return !own.some((row) => row.name === name && row.value === value);
    });
    const through = `for calls of ${shortService(parent)}`;
    const rows = [...protectionRows(parent, tables), ...changed];
    return rows.map(({ name, value }) => ({ name, value: `${through}: ${value}` }));
  });
  return [
    ...rules.map((value) => ({ name: "Route", value })),
    ...protectionRows(service, tables),
    ...inherited,
    ...(isActorService(service) ? [{ name: "Balancing", value: "by the actor's key" }] : own),
  ];
}

function protectionRows(service: ServiceKey, tables: PolicyTables): Policies {
  const faults = tables.faults.filter(({ services }) => services.includes(service));
  return [
    ...tables
      .accessOf(service)
      .flatMap(describeAccess)
      .map((value) => ({ name: "Access", value })),
    ...tables.limitsOf(service).map((limit) => ({ name: "Limit", value: describeLimit(limit) })),
    ...(tables.dataOf?.(service) ?? []).map((policy) => ({
      name: "Data",
      value: describeData(policy),
    })),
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
