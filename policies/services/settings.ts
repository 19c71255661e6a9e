/**
 * The settings of all services that a ServicePolicy names. If several name one service, the oldest
 * applies. A service without a policy is not in the table.
 */

import type { PolicyDocument } from "../../core/policy.ts";
import type { RoutedRequest } from "../../core/router/routing.ts";
import {
  type AdmissionSettings,
  SERVICE_DEFAULTS,
  type ServiceSettings,
} from "../../core/router/service-settings.ts";
import { conforms } from "../../core/schema/schema.ts";
import type { ServiceKey } from "../../core/types.ts";
import { durationMs } from "../documents/duration.ts";
import { OWN_GROUP } from "../documents/kind-schema.ts";
import { compareAge } from "../documents/policy-index.ts";
import { SERVICE_POLICY_SCHEMA, type ServicePolicySpec } from "../documents/service-policies.ts";
import { targetsOf } from "../documents/targets.ts";
import { headerConditions, headersFit } from "../routes/conditions.ts";
import { RequestFacts } from "../routes/request-facts.ts";
import { cookieOf } from "../routes/session.ts";

export class SettingsTable {
  readonly #services = new Map<ServiceKey, ServiceSettings>();
  /** The settings of each policy, so that unchanged policies keep theirs. */
  readonly #policies = new Map<PolicyDocument, ServiceSettings>();

  constructor(documents: Iterable<PolicyDocument>, former?: SettingsTable) {
    for (const document of [...documents].filter(isServicePolicy).sort(compareAge)) {
      const known = former === undefined ? undefined : former.#policies.get(document);
      const settings = known ?? readSettings(document);
      if (settings === undefined) continue;
      this.#policies.set(document, settings);
      for (const service of targetsOf(document)) {
        if (!this.#services.has(service)) this.#services.set(service, settings);
      }
    }
  }

  /** Whether any service uses consistent hashing by a key in its requests. */
  get hasKeys(): boolean {
    return [...this.#services.values()].some(({ keyOf }) => keyOf !== undefined);
  }

  /** With a `parent`, the settings for the requests that its routes send to the service. */
  find(service: ServiceKey, parent?: ServiceKey): ServiceSettings {
    const own = this.#services.get(service);
    const inherited = parent === undefined ? undefined : this.#services.get(parent);
    if (own === undefined || inherited === undefined || own === inherited) {
      return own ?? inherited ?? SERVICE_DEFAULTS;
    }
    const byParent = combined.get(own) ?? new WeakMap<ServiceSettings, ServiceSettings>();
    const settings = byParent.get(inherited) ?? combine(own, inherited);
    combined.set(own, byParent.set(inherited, settings));
    return settings;
  }
}

/** Keeps the identity of combined settings, by which the router notices changes. */
const combined = new WeakMap<ServiceSettings, WeakMap<ServiceSettings, ServiceSettings>>();

/** The parent's settings apply where the backend keeps the default. The lower limit holds. */
function combine(own: ServiceSettings, parent: ServiceSettings): ServiceSettings {
  const concurrentMax = Math.min(own.admission.concurrentMax, parent.admission.concurrentMax);
  const admission = overlay(own.admission, parent.admission, SERVICE_DEFAULTS.admission);
  return {
    ...overlay(own, parent, SERVICE_DEFAULTS),
    source: `${own.source}, ${parent.source}`,
    admission: { ...admission, concurrentMax },
  };
}

function overlay<Settings extends object>(
  own: Settings,
  below: Settings,
  defaults: Settings,
): Settings {
  const changed = Object.entries(own).filter(([name, value]) => {
    return value !== defaults[name as keyof Settings];
  });
  return { ...below, ...Object.fromEntries(changed) };
}

function isServicePolicy({ group, kind }: PolicyDocument): boolean {
  return group === OWN_GROUP && kind === "ServicePolicy";
}

/**
 * Returns undefined if the policy was written by a newer version and cannot be read. The defaults
 * then apply.
 */
function readSettings(document: PolicyDocument): ServiceSettings | undefined {
  const { namespace, name, object } = document;
  if (!conforms(SERVICE_POLICY_SCHEMA, object)) return undefined;
  const { spec } = object;
  const { locality = {}, retryBudget = {}, slowStart } = spec;
  const { slowStartMs, retryShare, retriesPerSecondMin } = SERVICE_DEFAULTS;
  return {
    source: `ServicePolicy ${namespace}/${name}`,
    keyOf: spec.balancing === "Hash" ? keyReader(spec.hashKey) : undefined,
    keySource: spec.balancing === "Hash" ? keySource(spec.hashKey) : undefined,
    isKeySecret: spec.balancing === "Hash" ? isSecretKey(spec.hashKey) : undefined,
    prefersZone: locality.prefer !== "None",
    isConfined: locality.confine === "Region",
    ejects: spec.ejection !== "Off",
    hedges: spec.hedging !== "Off",
    closesUnhealthy: spec.onUnhealthy === "CloseConnections",
    slowStartMs: slowStart === undefined ? slowStartMs : durationMs(slowStart),
    retryShare: retryBudget.percent === undefined ? retryShare : retryBudget.percent / 100,
    retriesPerSecondMin: retryBudget.minPerSecond ?? retriesPerSecondMin,
    admission: readAdmission(spec.admission),
  };
}

function readAdmission(spec: ServicePolicySpec["admission"] = {}): AdmissionSettings {
  const { mode, concurrentMax } = SERVICE_DEFAULTS.admission;
  const conditions = headerConditions(spec.sheddable);
  return {
    mode: (spec.mode?.toLowerCase() as AdmissionSettings["mode"] | undefined) ?? mode,
    concurrentMax: spec.maxConcurrent ?? concurrentMax,
    isSheddable:
      conditions.length === 0 ? undefined : (header) => headersFit(conditions, { header }),
  };
}

function keySource({
  header,
  cookie,
  query,
}: NonNullable<ServicePolicySpec["hashKey"]> = {}): string {
  if (header !== undefined) return `the header ${header}`;
  if (cookie !== undefined) return `the cookie ${cookie}`;
  return query === undefined ? "the client's address" : `the query parameter ${query}`;
}

function isSecretKey({ header, cookie, query }: NonNullable<ServicePolicySpec["hashKey"]> = {}) {
  return (
    (cookie ?? query) !== undefined || /^(?:(?:proxy-)?authorization|cookie)$/i.test(header ?? "")
  );
}

type KeyReader = NonNullable<ServiceSettings["keyOf"]>;

/** Requests without a key are balanced by latency. */
function keyReader({ header, cookie, query }: NonNullable<ServicePolicySpec["hashKey"]> = {}) {
  const read = (find: (facts: RequestFacts) => string | undefined): KeyReader => {
    return (request: RoutedRequest) => find(new RequestFacts(request)) || undefined;
  };
  if (header !== undefined) return read((facts) => facts.header(header.toLowerCase()));
  if (cookie !== undefined) return read((facts) => cookieOf(cookie, facts));
  if (query !== undefined) return read((facts) => facts.query(query));
  return (_request: RoutedRequest, remote: string) => remote.replace(/:[0-9]+$/, "");
}
