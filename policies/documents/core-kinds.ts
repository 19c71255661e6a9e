/** What Grapevine knows of the core kinds of Kubernetes. */

import {
  anything,
  isAbsent,
  labels,
  lenient,
  list,
  object,
  type Schema,
  shaped,
} from "../../core/schema/schema.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { coreKind } from "./kind-schema.ts";
import { PORT } from "./references.ts";

/** The only keys of these kinds that the mesh stores. */
export const READ_KEYS: ReadonlyMap<string, readonly string[]> = new Map([
  ["ConfigMap", ["ca.crt"]],
  ["Secret", ["tls.crt", "tls.key"]],
]);

const PORTS = { max: 64 };

function unchecked(...names: readonly string[]): Record<string, Schema> {
  return Object.fromEntries(names.map((name) => [name, anything]));
}

const SERVICE_PORT = object({
  port: PORT,
  ...unchecked("name", "targetPort", "protocol", "appProtocol", "nodePort"),
});

const portNumber = shaped(SERVICE_PORT, (value, path, problems) => {
  const port = isRecord(value) ? value["port"] : undefined;
  if (port === undefined) problems.push({ path, message: "port is missing" });
  else PORT(port, [...path, "port"], problems);
});
const portNumbers = list(portNumber, PORTS);

const SERVICE = lenient(
  object({
    ports: list(SERVICE_PORT, PORTS),
    selector: labels,
    ...unchecked("type", "externalName", "externalIPs", "clusterIP", "clusterIPs"),
    ...unchecked("ipFamilies", "ipFamilyPolicy", "sessionAffinity", "sessionAffinityConfig"),
    ...unchecked("loadBalancerIP", "loadBalancerClass", "loadBalancerSourceRanges"),
    ...unchecked("allocateLoadBalancerNodePorts", "healthCheckNodePort"),
    ...unchecked("externalTrafficPolicy", "internalTrafficPolicy", "trafficDistribution"),
    ...unchecked("publishNotReadyAddresses"),
  }),
  (value, path, problems) => {
    if (isRecord(value) && !isAbsent(value["ports"])) {
      portNumbers(value["ports"], [...path, "ports"], problems);
    }
  },
);

export const SERVICE_SCHEMA = coreKind("Service", { spec: SERVICE });
export const NAMESPACE_SCHEMA = coreKind(
  "Namespace",
  { spec: lenient(object(unchecked("finalizers"))) },
  { hasNamespace: false },
);
export const SECRET_SCHEMA = coreKind("Secret", {
  type: anything,
  data: labels,
  stringData: labels,
  immutable: anything,
});
export const CONFIG_MAP_SCHEMA = coreKind("ConfigMap", {
  data: labels,
  binaryData: anything,
  immutable: anything,
});

/** The fields of a Service that the mesh reads. Its schema checks only the port numbers. */
export interface ServiceSpec {
  readonly selector?: unknown;
  readonly ports?: readonly {
    readonly port: number;
    readonly targetPort?: number | string;
    readonly appProtocol?: string;
  }[];
}
