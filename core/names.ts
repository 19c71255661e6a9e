/**
 * Names of services and instances, and the host names by which applications dial them: `web.mesh`
 * is default/web, `web.shop.mesh` is shop/web, and an instance always has four labels,
 * `ID.web.default.mesh`. Host names are case-insensitive; a trailing dot is ignored.
 */
import type { ServiceKey } from "./types.ts";

export const LABEL = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;
export const DEFAULT_NAMESPACE = "default";
export const MESH_DOMAIN = "mesh";

/** A DNS label in lower case: 1 to 63 of a-z, 0-9 and "-", with no "-" at either end (RFC 1123). */
export function isLabel(text: string): boolean {
  return LABEL.test(text);
}

/** The end of a node's id, for display: all ids begin alike. */
export function shortId(id: string): string {
  return id.slice(-8);
}

export interface ServiceName {
  readonly namespace: string;
  readonly name: string;
}

/** Parses "NAME" or "NAMESPACE/NAME"; undefined if a part is not a DNS label. */
export function parseServiceName(text: string): ServiceName | undefined {
  const slash = text.indexOf("/");
  const namespace = slash < 0 ? DEFAULT_NAMESPACE : text.slice(0, slash);
  const name = text.slice(slash + 1);
  return isLabel(namespace) && isLabel(name) ? { namespace, name } : undefined;
}

export function serviceKey(namespace: string, name: string): ServiceKey {
  return `${namespace}/${name}` as ServiceKey;
}

/** Marks the services of the directory that are actor types. */
export const ACTOR_SERVICE_PREFIX = "actor--";

/** `name` may have its namespace. */
export function isActorService(name: string): boolean {
  return name.startsWith(ACTOR_SERVICE_PREFIX, name.indexOf("/") + 1);
}

export interface MeshTarget {
  readonly service: ServiceKey;
  /** Set if the host name refers to a single instance. */
  readonly instance: string | undefined;
}

/** True for every name under ".mesh", whether or not it can name a service. */
export function isMeshHost(host: string): boolean {
  return trimDot(host).toLowerCase().endsWith(`.${MESH_DOMAIN}`);
}

/** The service or instance that a host name (without port) refers to, if any. */
export function parseMeshHost(host: string): MeshTarget | undefined {
  const labels = trimDot(host).toLowerCase().split(".");
  if (labels.pop() !== MESH_DOMAIN || !labels.every(isLabel)) return undefined;
  const [first, second, third] = labels;
  if (first === undefined) return undefined;
  if (labels.length === 1) {
    return { service: serviceKey(DEFAULT_NAMESPACE, first), instance: undefined };
  }
  if (second === undefined) return undefined;
  if (labels.length === 2) return { service: serviceKey(second, first), instance: undefined };
  if (third === undefined || labels.length !== 3) return undefined;
  return { service: serviceKey(third, second), instance: first };
}

/** The inverse of parseMeshHost, in the short form. */
export function meshHostOf({ service, instance }: MeshTarget): string {
  const [namespace = "", name = ""] = service.split("/");
  if (instance !== undefined) return `${instance}.${name}.${namespace}.${MESH_DOMAIN}`;
  const labels = namespace === DEFAULT_NAMESPACE ? [name] : [name, namespace];
  return [...labels, MESH_DOMAIN].join(".");
}

function trimDot(host: string): string {
  return host.endsWith(".") ? host.slice(0, -1) : host;
}
