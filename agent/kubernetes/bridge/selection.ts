/** Decides which objects of a cluster belong to the mesh, and what is signed for each. */
import type { PolicyObject } from "../../../core/policy.ts";
import { describeProblem, pathText } from "../../../core/schema/problem.ts";
import { isRecord } from "../../../core/trust/fields.ts";
import type { Problem } from "../../../policies/documents/condition.ts";
import { READ_KEYS } from "../../../policies/documents/core-kinds.ts";
import { endOf, FAULT_KIND } from "../../../policies/documents/injected-faults.ts";
import { OWN_GROUP } from "../../../policies/documents/kind-schema.ts";
import type { ParentRef } from "../../../policies/documents/references.ts";
import { isGatewayRef } from "../../../policies/gateways/attachment.ts";
import { GATEWAY_CONTROLLER } from "../../../policies/gateways/gateway-status.ts";
import { API_VERSIONS } from "../../../policies/kinds.ts";
import { parentService, ROUTE_KINDS } from "../../../policies/routes/route.ts";
import { checkObject } from "../../policies/policy-file.ts";
import { isAdmitted } from "../admission.ts";
import { CONSENT } from "../foreign-policies.ts";
import { isEnrolled, keyOf, MESH_LABEL, type Service } from "../objects.ts";
import { OWNER_LABEL } from "../owner.ts";
import type { ClusterObject, Fields, Snapshot } from "./cluster-objects.ts";
import { ServiceNotes } from "./service-notes.ts";

/** Tells apart what the content cannot: a Secret is encrypted, and a Fault that is created again restarts. */
const SOURCE_LABEL = "grapevine.dev/source";
const DATA_FIELDS = new Map([
  ["certificateRefs", "Secret"],
  ["clientCertificateRef", "Secret"],
  ["caCertificateRefs", "ConfigMap"],
]);
/** Nodes map ports themselves. A number would also lead one port to a pod's instance for another. */
const MAPPED = "mapped";
const NO_SECRETS = "the bridge reads no Secrets; set the chart's value gateways.secrets to true";

export interface Selected {
  readonly source: ClusterObject;
  /** What the mesh should hold. If this and `refusal` are absent, the object is not Grapevine's. */
  readonly wanted?: PolicyObject;
  readonly refusal?: Problem;
  /** Set if the refusal is of a mistake, so that a former version stays in force. */
  readonly isMalformed?: boolean;
  /** Of a route: those that Grapevine serves. */
  readonly parents?: readonly ParentRef[];
  /** The titles of the ConfigMaps and Secrets that it names. */
  readonly uses?: readonly string[];
  readonly notes?: readonly string[];
}

export interface SelectionOptions {
  readonly cluster: string;
  readonly admissions: ReadonlySet<string>;
  readonly readsSecrets: boolean;
  readonly gatewayAddresses: readonly string[];
  /** The address at which the mesh serves the Gateway now. */
  readonly addressOf: (gateway: ClusterObject) => string | undefined;
  readonly hasInstances: (service: string) => boolean;
  readonly nowMs: number;
}

export function titleOfSource(source: ClusterObject): string {
  return `${source.kind} ${keyOf(source).replace(/^\//, "")}`;
}

export function isRouteKind(kind: string): boolean {
  return ROUTE_KINDS.some((known) => known === kind);
}

export function isOwnKind(kind: string): boolean {
  return API_VERSIONS[kind]?.startsWith(`${OWN_GROUP}/`) === true;
}

export function select(snapshot: Snapshot, options: SelectionOptions): readonly Selected[] {
  const selection = new Selection(snapshot, options);
  const sources = [...snapshot.values()].flat();
  const policies = sources.flatMap((each) => (READ_KEYS.has(each.kind) ? [] : selection.of(each)));
  const used = new Set(policies.flatMap(({ uses = [] }) => uses));
  const data = sources.filter((each) => READ_KEYS.has(each.kind) && used.has(titleOfSource(each)));
  return [...policies, ...data.map((each) => selection.of(each))];
}

class Selection {
  readonly #options: SelectionOptions;
  readonly #enrolled: ReadonlySet<string | undefined>;
  readonly #labelled: ReadonlySet<string | undefined>;
  /** The titles of Grapevine's GatewayClasses, of their Gateways, and of the ListenerSets of those. */
  readonly #served = new Set<string>();
  readonly #addresses: ReadonlyMap<ClusterObject, string>;
  readonly #notes: ServiceNotes;

  constructor(snapshot: Snapshot, options: SelectionOptions) {
    const all = (kind: string) => snapshot.get(kind) ?? [];
    const serve = (kind: string, isServed: (spec: Fields, source: ClusterObject) => boolean) => {
      const served = all(kind).filter((source) => isServed(source.spec ?? {}, source));
      for (const source of served) this.#served.add(titleOfSource(source));
      return served;
    };
    this.#options = options;
    const labelled = all("Namespace").filter(isEnrolled);
    const namespaces = labelled.filter((each) => isAdmitted(each, options.admissions));
    this.#labelled = new Set(labelled.map(({ metadata }) => metadata.name));
    this.#enrolled = new Set(namespaces.map(({ metadata }) => metadata.name));
    const services = all("Service") as readonly Service[];
    this.#notes = new ServiceNotes(services, this.#enrolled, options.hasInstances);
    serve("GatewayClass", (spec) => spec["controllerName"] === GATEWAY_CONTROLLER);
    const gateways = serve("Gateway", (spec) =>
      this.#served.has(`GatewayClass ${spec["gatewayClassName"]}`),
    );
    serve("ListenerSet", (spec, source) => this.#isServed(spec["parentRef"] as ParentRef, source));
    const present = gateways.filter(({ metadata }) => this.#enrolled.has(metadata.namespace));
    this.#addresses = assignAddresses(present, options);
  }

  of(source: ClusterObject): Selected {
    const selected = this.#select(source);
    const { wanted, notes = [] } = selected;
    if (wanted === undefined || source.apiVersion === "v1") return selected;
    const more = isRouteKind(source.kind)
      ? this.#notes.ofRoute(wanted)
      : this.#notes.ofPolicy(wanted);
    return more.length === 0 ? selected : { ...selected, notes: [...notes, ...more] };
  }

  #select(source: ClusterObject): Selected {
    const { kind, metadata, spec = {} } = source;
    if (kind === "Namespace") {
      return this.#enrolled.has(metadata.name) ? this.#take(source, {}) : { source };
    }
    const isGateway = ["GatewayClass", "Gateway", "ListenerSet"].includes(kind);
    if (isGateway && !this.#served.has(titleOfSource(source))) return { source };
    if (isRouteKind(kind)) return this.#route(source);
    if (kind !== "GatewayClass" && !this.#enrolled.has(metadata.namespace)) {
      const isMeant = isGateway || isOwnKind(kind) || READ_KEYS.has(kind);
      return isMeant ? { source, refusal: this.#notEnrolled(source) } : { source };
    }
    if (kind === "Service") return this.#service(source);
    if (kind === "Gateway") return this.#gateway(source);
    if (kind === FAULT_KIND) return this.#fault(source);
    if (kind === "ConfigMap") return this.#take(source, { data: source.data });
    if (kind !== "Secret") return this.#take(source, { spec });
    const version = `${metadata.uid}.${metadata.resourceVersion}`;
    return this.#take(source, { type: source.type, data: source.data }, version);
  }

  #notEnrolled({ metadata: { namespace } }: ClusterObject): Problem {
    const remedy = this.#labelled.has(namespace)
      ? `while policies of the network plugin may apply to it, it also needs the label ${CONSENT}`
      : `label it ${MESH_LABEL}=enabled`;
    const message = `the namespace ${namespace} is not in the mesh; ${remedy}`;
    return { reason: "NamespaceNotEnrolled", message };
  }

  #isServed(ref: ParentRef | undefined, { metadata }: ClusterObject): boolean {
    if (ref === undefined || !isGatewayRef(ref)) return false;
    const { kind = "Gateway", namespace = metadata.namespace, name } = ref;
    return this.#served.has(`${kind} ${namespace}/${name}`);
  }

  #route(source: ClusterObject): Selected {
    const { metadata, spec = {} } = source;
    const isInMesh = this.#enrolled.has(metadata.namespace);
    const parents = ((spec["parentRefs"] ?? []) as readonly ParentRef[]).filter((ref) => {
      const service = parentService(ref, metadata.namespace ?? "");
      if (service === undefined) return this.#isServed(ref, source);
      return isInMesh || this.#enrolled.has(service.split("/")[0]);
    });
    if (parents.length === 0) return { source };
    if (!isInMesh) return { source, parents, refusal: this.#notEnrolled(source) };
    const content = { spec: { ...spec, parentRefs: parents } };
    return { ...this.#take(source, content, undefined, JSON.stringify(parents)), parents };
  }

  /** Nodes match the selector themselves. In the mesh, it would select instances of other services. */
  #service(source: ClusterObject): Selected {
    const { type, ports: all = [] } = (source as Service).spec;
    const tcp = all.filter(({ protocol = "TCP" }) => protocol === "TCP");
    if (type === "ExternalName" || tcp.length === 0) return { source };
    const ports = tcp.map(({ name, port, appProtocol }) => {
      return {
        port,
        targetPort: MAPPED,
        ...(name && { name }),
        ...(appProtocol && { appProtocol }),
      };
    });
    return this.#take(source, { spec: { ports } });
  }

  #gateway(source: ClusterObject): Selected {
    const { spec } = source;
    if (this.#options.gatewayAddresses.length === 0 || askedAddresses(source).length > 0) {
      return this.#take(source, { spec });
    }
    const value = this.#addresses.get(source);
    if (value === undefined) {
      const message = "all addresses in the chart's value gateways.addresses are in use; add one";
      return { source, refusal: { reason: "AddressNotAssigned", message } };
    }
    const addresses = [{ type: "IPAddress", value }];
    return this.#take(source, { spec: { ...spec, addresses } }, undefined, value);
  }

  /** The object outlives its effect, and must not start again when a mesh sees it for the first time. */
  #fault(source: ClusterObject): Selected {
    const { kind, metadata, spec } = source;
    const taken = this.#take(source, { spec }, metadata.uid);
    const createdAt = Date.parse(metadata.creationTimestamp ?? "");
    const end = taken.wanted && endOf({ kind, createdAt, object: taken.wanted });
    if (end === undefined || this.#options.nowMs < end) return taken;
    const message = "the fault has ended; to repeat it, delete it and create it again";
    return { source, refusal: { reason: "Expired", message } };
  }

  /** `variant`: whatever the content depends on besides the source. */
  #take(source: ClusterObject, content: Fields, version?: string, variant = ""): Selected {
    const { cluster, readsSecrets } = this.#options;
    const known = checked.get(source);
    if (known?.variant === `${cluster} ${readsSecrets} ${variant}`) return known.selected;
    const { apiVersion, kind } = source;
    const { name, namespace, labels: given } = source.metadata;
    const labels = {
      ...(kind === "Namespace" && given),
      ...(version !== undefined && { [SOURCE_LABEL]: version }),
      [OWNER_LABEL]: cluster,
    };
    const metadata = { name, ...(namespace !== undefined && { namespace }), labels };
    const { object, mistakes } = checkObject({ apiVersion, kind, metadata, ...content });
    const uses = dataNamedIn(source.spec, namespace ?? "");
    const needsSecrets = !readsSecrets && uses.some((title) => title.startsWith("Secret "));
    const message = mistakes.map((each) => `${pathText(each.path)}: ${describeProblem(each)}`);
    const reason = isRouteKind(kind) ? "UnsupportedValue" : "Invalid";
    const selected: Selected =
      mistakes.length > 0
        ? { source, uses, isMalformed: true, refusal: { reason, message: message.join("; ") } }
        : { source, uses, wanted: object, notes: needsSecrets ? [NO_SECRETS] : [] };
    checked.set(source, { variant: `${cluster} ${readsSecrets} ${variant}`, selected });
    return selected;
  }
}

/** A change of one object must not cost a check of thousands. */
const checked = new WeakMap<ClusterObject, { variant: string; selected: Selected }>();

function askedAddresses({ spec }: ClusterObject): string[] {
  const addresses = (spec?.["addresses"] ?? []) as readonly { readonly value?: string }[];
  return addresses.flatMap(({ value }) => value || []);
}

/** A Gateway keeps the address that it has. */
function assignAddresses(
  gateways: readonly ClusterObject[],
  { gatewayAddresses, addressOf }: SelectionOptions,
): ReadonlyMap<ClusterObject, string> {
  const free = new Set(gatewayAddresses);
  const assigned = new Map<ClusterObject, string>();
  const needy = gateways.filter((gateway) => askedAddresses(gateway).length === 0);
  const assign = (gateway: ClusterObject, address: string | undefined) => {
    if (address !== undefined && free.delete(address)) assigned.set(gateway, address);
  };
  for (const gateway of needy) assign(gateway, addressOf(gateway));
  for (const address of gateways.flatMap(askedAddresses)) free.delete(address);
  for (const gateway of needy) if (!assigned.has(gateway)) assign(gateway, [...free][0]);
  return assigned;
}

function dataNamedIn(value: unknown, home: string): string[] {
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([field, inner]) => {
    const usual = DATA_FIELDS.get(field);
    if (usual === undefined) return dataNamedIn(inner, home);
    return [inner]
      .flat()
      .filter(isRecord)
      .map(({ kind = usual, namespace = home, name }) => `${kind} ${namespace}/${name}`);
  });
}
