/** Says why a Service that an object names does not do in this cluster what the object expects. The mesh cannot tell. */
import type { PolicyObject } from "../../../core/policy.ts";
import type { ParentRef } from "../../../policies/documents/references.ts";
import { backendOf } from "../../../policies/routes/backends.ts";
import { parentService, type Route, referencesOf } from "../../../policies/routes/route.ts";
import { isHeadless, tcpPortsOf } from "../node/instances.ts";
import { whyLeftAlone } from "../node/targets.ts";
import { keyOf, type Metadata, type Service } from "../objects.ts";

interface Spec {
  readonly parentRefs?: readonly ParentRef[];
  readonly rules?: Route["rules"];
  readonly targetRefs?: readonly { readonly kind?: string; readonly name: string }[];
}

export class ServiceNotes {
  readonly #services: ReadonlyMap<string, Service>;
  readonly #enrolled: ReadonlySet<string | undefined>;
  readonly #hasInstances: (service: string) => boolean;

  constructor(
    services: readonly Service[],
    enrolled: ReadonlySet<string | undefined>,
    hasInstances: (service: string) => boolean,
  ) {
    this.#services = new Map(services.map((each) => [keyOf(each), each]));
    this.#enrolled = enrolled;
    this.#hasInstances = hasInstances;
  }

  /** `route` is valid. */
  ofRoute(route: PolicyObject): string[] {
    const { namespace = "" } = route["metadata"] as Metadata;
    const { parentRefs = [], rules = [] } = route["spec"] as Spec;
    const parents = parentRefs.flatMap((ref) => parentService(ref, namespace) ?? []);
    const backends = rules
      .flatMap(referencesOf)
      .filter(({ kind = "Service" }) => kind === "Service")
      .flatMap((ref) => backendOf(ref, namespace) ?? []);
    const portless = backends.flatMap(({ service, port }) => {
      const known = this.#services.get(service);
      const ports = known === undefined ? [] : tcpPortsOf(known).map((each) => each.port);
      return ports.length === 0 || ports.includes(port)
        ? []
        : `the Service ${service} has no TCP port ${port}`;
    });
    return [
      ...notes(parents, "the route does not apply to pods' calls of", (key) =>
        this.#whyUnrouted(key),
      ),
      ...notes(
        backends.map(({ service }) => service),
        "the mesh has no instance of",
        (key) => this.#whyEmpty(key),
      ),
      ...portless,
    ];
  }

  /** `policy` is valid. */
  ofPolicy(policy: PolicyObject): string[] {
    const { namespace } = policy["metadata"] as Metadata;
    const { targetRefs = [] } = (policy["spec"] ?? {}) as Spec;
    const targets = targetRefs.flatMap(({ kind = "Service", name }) =>
      kind === "Service" ? `${namespace}/${name}` : [],
    );
    return notes(targets, "the mesh does not carry pods' calls of", (key) =>
      this.#whyUncaptured(key),
    );
  }

  #whyUnrouted(key: string): string | undefined {
    const service = this.#services.get(key);
    if (service === undefined) return "the cluster has no such Service";
    const isDirect = isHeadless(service);
    return (
      this.#whyUncaptured(key) ??
      (isDirect ? "it is headless, so each call goes to the pod that was dialled" : undefined)
    );
  }

  #whyUncaptured(key: string): string | undefined {
    const service = this.#services.get(key);
    if (service === undefined) return undefined;
    const setting = whyLeftAlone(service);
    return this.#whyOutside(service) ?? (setting && `its ${setting} leaves them to kube-proxy`);
  }

  #whyEmpty(key: string): string | undefined {
    const service = this.#services.get(key);
    if (service === undefined || this.#hasInstances(key)) return undefined;
    const hasSelector = Object.keys(service.spec.selector ?? {}).length > 0;
    return (
      this.#whyOutside(service) ??
      (hasSelector ? undefined : "it has no selector, and EndpointSlices are not read")
    );
  }

  #whyOutside(service: Service): string | undefined {
    const { metadata, spec } = service;
    if (!this.#enrolled.has(metadata.namespace)) return "its namespace is not in the mesh";
    if (spec.type === "ExternalName") return "it is an ExternalName; use an XBackend";
    return tcpPortsOf(service).length === 0 ? "it lists no TCP port" : undefined;
  }
}

function notes(
  services: readonly string[],
  what: string,
  whyOf: (service: string) => string | undefined,
): string[] {
  return [...new Set(services)].flatMap((service) => {
    const why = whyOf(service);
    return why === undefined ? [] : `${what} ${service}: ${why}`;
  });
}
