/**
 * Resolves the backend references of routes. Only Services, external hosts and actor types can receive requests.
 */
import { parseActorType } from "../../core/actors/definition.ts";
import { serviceKey } from "../../core/names.ts";
import type { Backend } from "../../core/router/routing.ts";
import { EXPERIMENTAL_GROUP, EXTERNAL_HOST_KIND } from "../documents/external-hosts.ts";
import { OWN_GROUP } from "../documents/kind-schema.ts";
import type { BackendObject } from "../documents/references.ts";
import { ACTOR_KIND } from "../documents/targets.ts";

/** Returns undefined if the backend cannot receive the route's requests. */
export type ResolveBackend = (ref: BackendObject) => Backend | undefined;

/** The port on which every external host and actor type accepts HTTP. */
const HTTP_PORT = 80;

/** Returns undefined if the reference is to anything else. */
export function backendOf(ref: BackendObject, routeNamespace: string): Backend | undefined {
  const { group = "", kind = "Service", name, namespace = routeNamespace } = ref;
  if (kind === ACTOR_KIND && (group === "" || group === OWN_GROUP)) {
    const service = parseActorType(`${namespace}/${name}`);
    return service && { service, port: ref.port ?? HTTP_PORT };
  }
  const isExternal = group === EXPERIMENTAL_GROUP && kind === EXTERNAL_HOST_KIND;
  const port = ref.port ?? (isExternal ? HTTP_PORT : undefined);
  if ((!isExternal && (!["", "core"].includes(group) || kind !== "Service")) || port === undefined)
    return undefined;
  return { service: serviceKey(namespace, name), port };
}
