/**
 * Adds what policies declare to the services that members have registered: services without
 * instances, the instances that selectors choose, and the ports that Service objects map. Every node
 * derives these for itself, so they are in no document.
 */

import { append } from "../core/collections/maps.ts";
import type { ServiceKey } from "../core/types.ts";
import {
  compareInstances,
  type InstanceView,
  type ServiceDeclaration,
  type ServiceView,
} from "../core/view.ts";

type Services = ReadonlyMap<ServiceKey, ServiceView>;

interface Declared {
  declaration: ServiceDeclaration;
  /** By the registered instance, so that an unchanged one keeps its object identity. Most services need none. */
  instances: WeakMap<InstanceView, InstanceView> | undefined;
}

const LABEL_CHARS_MAX = 63;

export class DeclaredServices {
  #declared = new Map<ServiceKey, Declared>();
  /** The services with a selector, by `sourceOf`. */
  #selecting = new Map<string, ServiceKey[]>();
  /** Services whose declaration has changed since `affectedBy` was last called. */
  readonly #changed = new Set<ServiceKey>();

  /** Returns whether anything has changed. */
  replace(declarations: readonly ServiceDeclaration[]): boolean {
    const former = this.#declared;
    this.#declared = new Map();
    this.#selecting = new Map();
    for (const declaration of declarations) {
      const { key, selector } = declaration;
      const known = former.get(key);
      if (known !== undefined && isSame(known.declaration, declaration)) {
        known.declaration = declaration;
        this.#declared.set(key, known);
      } else {
        this.#changed.add(key);
        this.#declared.set(key, { declaration, instances: undefined });
      }
      if (selector === undefined) continue;
      const source = sourceOf(declaration);
      append(this.#selecting, source, key);
    }
    for (const key of former.keys()) if (!this.#declared.has(key)) this.#changed.add(key);
    return this.#changed.size > 0;
  }

  /** The services to build again after the registrations of these have changed. */
  affectedBy(registered: Iterable<ServiceKey>): ReadonlySet<ServiceKey> {
    const affected = new Set(this.#changed);
    this.#changed.clear();
    for (const key of registered) {
      affected.add(key);
      if (this.#selecting.size === 0) continue;
      for (const source of [key, namespaceOf(key)]) {
        for (const selecting of this.#selecting.get(source) ?? []) affected.add(selecting);
      }
    }
    return affected;
  }

  /** `isExternal`: whether a service stands for a server outside the mesh, which no selector matches. */
  build(
    key: ServiceKey,
    registered: Services,
    isExternal: (service: ServiceKey) => boolean,
  ): ServiceView | undefined {
    const own = registered.get(key);
    const declared = this.#declared.get(key);
    if (declared === undefined || own?.protocol === "actor") return own;
    const { declaration } = declared;
    const sources = sourcesOf(declaration, registered).filter(({ key: source, protocol }) => {
      return source !== key && protocol !== "actor" && !isExternal(source);
    });
    const selected = sources
      .flatMap(({ instances }) => instances)
      .filter((instance) => !instance.conflict && matches(declaration, instance));
    const instances = gather(declared, own?.instances ?? [], selected);
    const named = [...declaration.ports.map(({ port }) => port), ...declaration.routedPorts];
    const isBare = named.length === 0 && instances.length === 0;
    return {
      key,
      namespace: namespaceOf(key),
      name: key.slice(key.indexOf("/") + 1),
      protocol: instances[0]?.protocol ?? own?.protocol ?? declaration.protocol,
      instances,
      isUnregistered: own === undefined && instances.length === 0,
      declaredPorts: isBare ? declaration.impliedPorts : [...new Set(named)],
    };
  }
}

function isSame(one: ServiceDeclaration, other: ServiceDeclaration): boolean {
  return one === other || JSON.stringify(one) === JSON.stringify(other);
}

/** The service that the selector names, or else its namespace. */
function sourceOf({ key, selector }: ServiceDeclaration): string {
  const app = selector?.["app"];
  return app === undefined ? namespaceOf(key) : `${namespaceOf(key)}/${app}`;
}

/** In an order on which all nodes agree. */
function sourcesOf(declaration: ServiceDeclaration, registered: Services): readonly ServiceView[] {
  if (declaration.selector === undefined) return [];
  const source = sourceOf(declaration);
  if (source.includes("/")) return [registered.get(source as ServiceKey) ?? []].flat();
  const services = [...registered.values()].filter(({ namespace }) => namespace === source);
  return services.sort((one, other) => (one.key < other.key ? -1 : 1));
}

function matches({ selector = {} }: ServiceDeclaration, { version, tags }: InstanceView): boolean {
  return Object.entries(selector).every(([label, value]) => {
    return label === "app" || (label === "version" ? version : tags[label]) === value;
  });
}

/** A process that is registered under both names counts once. */
function gather(
  declared: Declared,
  own: readonly InstanceView[],
  selected: readonly InstanceView[],
): readonly InstanceView[] {
  const instances = own.map((instance) => adopt(declared, instance, instance.id));
  const ids = new Set(own.map(({ id }) => id));
  const places = new Set(own.flatMap(placesOf));
  for (const instance of selected) {
    if (placesOf(instance).some((place) => places.has(place))) continue;
    const id = ids.has(instance.id) ? qualifiedId(instance) : instance.id;
    if (ids.has(id)) continue;
    ids.add(id);
    for (const place of placesOf(instance)) places.add(place);
    instances.push(adopt(declared, instance, id));
  }
  return selected.length === 0 ? instances : instances.sort(compareInstances);
}

function placesOf({ agent, address }: InstanceView): readonly string[] {
  return address.split(",").map((target) => `${agent} ${target}`);
}

/** Ids are only unique within the service that registered them. */
function qualifiedId({ service, id }: InstanceView): string {
  const name = service.slice(service.indexOf("/") + 1);
  return `${name.slice(0, Math.max(0, LABEL_CHARS_MAX - id.length - 1))}-${id}`.replace(/^-/, "");
}

/** The instance as a member of the declared service. */
function adopt(declared: Declared, instance: InstanceView, id: string): InstanceView {
  const { declaration } = declared;
  const known = declared.instances?.get(instance);
  if (known?.id === id) return known;
  const isOwn = instance.service === declaration.key;
  const ports = new Map<number, number>();
  if (isOwn || declaration.ports.length === 0) {
    for (const port of instance.ports) ports.set(port, port);
  }
  for (const declaredPort of declaration.ports) {
    const target = targetOf(declaredPort, instance, declaration.ports.length === 1);
    if (target !== undefined && !ports.has(declaredPort.port)) ports.set(declaredPort.port, target);
  }
  if (isOwn && ports.size === instance.ports.length) return instance;
  const registered = { service: instance.service, id: instance.id, ports: [...ports.values()] };
  const adopted = {
    ...instance,
    service: declaration.key,
    id,
    ports: [...ports.keys()],
    registered,
  };
  declared.instances = (declared.instances ?? new WeakMap()).set(instance, adopted);
  return adopted;
}

/**
 * The registered service port that a port of the Service leads to. A target port is where the
 * process listens, but registrations often have it, or the Service's port, as their service port.
 */
function targetOf(
  { port, targetPort }: ServiceDeclaration["ports"][number],
  { ports, address }: InstanceView,
  isOnlyPort: boolean,
): number | undefined {
  // Several ports may share a target, which the address lists only once.
  const targets = address.split(",");
  const isAligned = targets.length === ports.length || targets.length === 1;
  const listening = targets.findIndex((target) => isAligned && target.endsWith(`:${targetPort}`));
  const named = [targetPort, port].find((each) => each !== undefined && ports.includes(each));
  return ports[listening] ?? named ?? (isOnlyPort && ports.length === 1 ? ports[0] : undefined);
}

function namespaceOf(key: ServiceKey): string {
  return key.slice(0, key.indexOf("/"));
}
