/**
 * The TLS that BackendTLSPolicies require between an agent and the instances on its host. A policy
 * that cannot be followed refuses the traffic, which would otherwise leave as plain text.
 */
import { GrapevineError } from "../../core/errors.ts";
import { serviceKey } from "../../core/names.ts";
import type { PolicyDocument } from "../../core/policy.ts";
import type { ExternalTls } from "../../core/router/external-hosts.ts";
import type { InstanceTls } from "../../core/router/routing.ts";
import { problemsIn } from "../../core/schema/schema.ts";
import { isRecord } from "../../core/trust/fields.ts";
import type { ServiceKey } from "../../core/types.ts";
import type { LocalInstance } from "../../core/view.ts";
import {
  alternativeNamesOf,
  BACKEND_TLS_KIND,
  BACKEND_TLS_POLICY,
  type TlsValidation,
} from "../documents/backend-tls.ts";
import { authorityIn, configMapOf, isConfigMapRef } from "../documents/certificate-authority.ts";
import type { Problem } from "../documents/condition.ts";
import { fieldsAt, valueAt } from "../documents/fields.ts";
import { compareAge, PolicyIndex } from "../documents/policy-index.ts";
import { type ClientSecret, gatewaySecretOf, withClientSecret } from "../gateways/client-secret.ts";

export interface TlsTarget {
  readonly name: string;
  /** The name of a port of the Service; undefined for all ports. */
  readonly section: string | undefined;
}

interface DeclaredPort {
  readonly name?: unknown;
  readonly port: number;
  readonly targetPort?: unknown;
}

type Outcome = ExternalTls | GrapevineError;

interface ServiceTls {
  readonly ports: readonly DeclaredPort[];
  readonly selector: unknown;
  readonly bySection: Map<string | undefined, Outcome>;
  /** Of a policy whose port is unknown, and so may be any that has no other policy. */
  stray?: GrapevineError;
}

export class BackendTls implements InstanceTls {
  readonly #services = new Map<ServiceKey, ServiceTls>();
  /** By the "NAMESPACE/NAME" of their Gateways. */
  readonly #secrets = new Map<string, ClientSecret>();
  /** The same object for each request, because what follows from it is cached. */
  readonly #presenting = new Map<ExternalTls, Map<PolicyDocument, ExternalTls>>();

  constructor(documents: readonly PolicyDocument[]) {
    const policies = documents.filter(({ kind }) => kind === BACKEND_TLS_KIND).sort(compareAge);
    const index = new PolicyIndex(policies.length === 0 ? [] : documents);
    for (const gateway of index.all("Gateway")) {
      const secret = gatewaySecretOf(gateway, index);
      if (secret !== undefined) this.#secrets.set(`${gateway.namespace}/${gateway.name}`, secret);
    }
    for (const policy of policies) {
      const outcome = outcomeOf(policy, index);
      for (const target of tlsTargetsOf(policy)) {
        const key = serviceKey(policy.namespace, target.name);
        const declared = index.find("Service", policy.namespace, target.name);
        const selector = valueAt(declared?.object, "spec.selector");
        const service: ServiceTls = this.#services.get(key) ?? {
          ports: portsOf(declared),
          selector,
          bySection: new Map(),
        };
        this.#services.set(key, service);
        const missing = missingSection(policy, target, index);
        if (missing !== undefined) service.stray ??= refusal(policy, missing);
        else if (!service.bySection.has(target.section))
          service.bySection.set(target.section, outcome);
      }
    }
  }

  find(
    instance: LocalInstance,
    port: number,
    listening: number | undefined,
    through: ServiceKey | undefined,
    gateway = "",
  ): Outcome | undefined {
    if (this.#services.size === 0) return undefined;
    const tls = this.#find(instance, port, listening, through);
    const secret = this.#secrets.get(gateway);
    if (secret === undefined || tls === undefined || tls instanceof GrapevineError) return tls;
    if ("reason" in secret) {
      return new GrapevineError(
        "upstream_refused",
        `the client certificate of Gateway ${gateway} is invalid: ${secret.message}`,
      );
    }
    const known = this.#presenting.get(tls) ?? new Map();
    const found = known.get(secret) ?? withClientSecret(tls, secret);
    this.#presenting.set(tls, known.set(secret, found));
    return found;
  }

  #find(
    instance: LocalInstance,
    port: number,
    listening: number | undefined,
    through: ServiceKey | undefined,
  ): Outcome | undefined {
    const selecting = through === undefined ? undefined : this.#selecting(through, instance);
    const own = this.#services.get(instance.service);
    return (
      (selecting && outcomeAt(selecting, leadingTo(selecting.ports, instance, port, listening))) ??
      (own &&
        outcomeAt(
          own,
          own.ports.find((each) => each.port === port) ??
            leadingTo(own.ports, instance, port, listening),
        ))
    );
  }

  /** The policy of a route's parent says nothing about the backends of the route. */
  #selecting(key: ServiceKey, { service }: LocalInstance): ServiceTls | undefined {
    const found = this.#services.get(key);
    if (!isRecord(found?.selector) || Object.keys(found.selector).length === 0) return undefined;
    const { app } = found.selector;
    const namespace = key.slice(0, key.indexOf("/") + 1);
    return (app === undefined ? service.startsWith(namespace) : service === namespace + app)
      ? found
      : undefined;
  }
}

function outcomeAt(
  { bySection, stray }: ServiceTls,
  port: DeclaredPort | undefined,
): Outcome | undefined {
  return bySection.get(port?.name as string | undefined) ?? bySection.get(undefined) ?? stray;
}

/** The port of a Service that leads to this service port of the instance. */
function leadingTo(
  ports: readonly DeclaredPort[],
  instance: LocalInstance,
  port: number,
  listening: number | undefined,
): DeclaredPort | undefined {
  return (
    ports.find((each) => (each.targetPort ?? each.port) === listening) ??
    ports.find((each) => each.targetPort === port) ??
    ports.find((each) => each.port === port) ??
    (ports.length === 1 && instance.ports.length === 1 ? ports[0] : undefined)
  );
}

function portsOf(service: PolicyDocument | undefined): readonly DeclaredPort[] {
  return fieldsAt(service?.object, "spec.ports.*").map(({ value }) => value as DeclaredPort);
}

/** Takes a stored policy of any shape. */
export function tlsTargetsOf({ object }: PolicyDocument): readonly TlsTarget[] {
  return fieldsAt(object, "spec.targetRefs.*").flatMap(({ value }) => {
    const { name, sectionName, kind } = isRecord(value) ? value : {};
    const section = typeof sectionName === "string" ? sectionName : undefined;
    return typeof name === "string" && (kind ?? "Service") === "Service" ? { name, section } : [];
  });
}

export function missingSection(
  { namespace }: PolicyDocument,
  { name, section }: TlsTarget,
  index: PolicyIndex,
): Problem | undefined {
  const ports = portsOf(index.find("Service", namespace, name));
  if (section === undefined || ports.some((port) => port.name === section)) return undefined;
  const message = `no Service ${namespace}/${name} has a port named ${section}; declare it, or remove sectionName`;
  return { reason: "TargetNotFound", message };
}

/** What a later version has written, and this one cannot enforce. */
export function unreadablePart({ object }: PolicyDocument): Problem | undefined {
  const [first] = problemsIn(BACKEND_TLS_POLICY, object["spec"], ["spec"]);
  return first && { reason: "Invalid", message: `${first.path.join(".")}: ${first.message}` };
}

/** One entry for each reference; undefined for those that can be used. */
export function authorityProblems(
  { namespace, object }: PolicyDocument,
  index: PolicyIndex,
): readonly (Problem | undefined)[] {
  const { caCertificateRefs } = valueAt(object, "spec.validation") as TlsValidation;
  return (caCertificateRefs ?? []).map((ref) => {
    if (!isConfigMapRef(ref))
      return { reason: "InvalidKind", message: `${ref.kind} ${ref.name} is not a ConfigMap` };
    const map = configMapOf(ref, namespace, index);
    if (authorityIn(map) !== undefined) return undefined;
    const what = map === undefined ? "does not exist" : "has no certificate in ca.crt";
    return {
      reason: "InvalidCACertificateRef",
      message: `ConfigMap ${namespace}/${ref.name} ${what}`,
    };
  });
}

function outcomeOf(policy: PolicyDocument, index: PolicyIndex): Outcome {
  const problem = unreadablePart(policy) ?? authorityProblems(policy, index).find(Boolean);
  if (problem !== undefined) return refusal(policy, problem);
  const validation = valueAt(policy.object, "spec.validation") as TlsValidation;
  const maps = (validation.caCertificateRefs ?? []).map((ref) =>
    configMapOf(ref, policy.namespace, index),
  );
  // An object that is deleted and applied again may repeat a generation.
  const versions = [policy, ...maps].map((each) => `${each?.createdAt}.${each?.generation}`);
  return {
    id: [BACKEND_TLS_KIND, policy.namespace, policy.name, ...versions].join(" "),
    serverName: validation.hostname,
    subjectAltNames: alternativeNamesOf(validation),
    authorities: maps.length === 0 ? undefined : maps.flatMap((map) => authorityIn(map) ?? []),
    protocols: [],
  };
}

function refusal({ namespace, name }: PolicyDocument, { message }: Problem): GrapevineError {
  return new GrapevineError(
    "upstream_refused",
    `${BACKEND_TLS_KIND} ${namespace}/${name} is invalid: ${message}`,
  );
}
