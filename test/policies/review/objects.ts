/** Objects of every kind as the mesh stores them, in the namespace shop. */
import type { PolicyDocument, PolicyObject } from "../../../core/policy.ts";
import type { WallMillis } from "../../../core/types.ts";
import { API_VERSIONS, keyOfObject } from "../../../policies/kinds.ts";

const CLUSTER_SCOPED = ["GatewayClass", "Namespace"];

/** `name`: with or without a namespace. */
export function objectOf(kind: string, name: string, fields: object): PolicyObject {
  const [last, namespace = "shop"] = name.split("/").reverse();
  const metadata = CLUSTER_SCOPED.includes(kind) ? { name: last } : { name: last, namespace };
  return { apiVersion: API_VERSIONS[kind], kind, metadata, ...fields };
}

export function withSpec(kind: string, spec: unknown, name = "orders"): PolicyObject {
  return objectOf(kind, name, { spec });
}

/** The first object is the oldest. */
export function stored(...objects: readonly PolicyObject[]): PolicyDocument[] {
  return objects.map((object, at) => {
    const time = at as WallMillis;
    const key = keyOfObject(object, "shop");
    return { ...key, object, generation: 1, createdAt: time, acceptedAt: time };
  });
}

export function pem(content: string): string {
  return `-----BEGIN CERTIFICATE-----\n${content}\n-----END CERTIFICATE-----\n`;
}

export function authority(name: string, content = "QQ=="): PolicyObject {
  return objectOf("ConfigMap", name, { data: { "ca.crt": pem(content) } });
}

export function certificate(name: string): PolicyObject {
  return objectOf("Secret", name, { isCertificate: true });
}

export const HTTP = { name: "http", port: 80, protocol: "HTTP" };
export const HTTPS = {
  name: "https",
  port: 443,
  protocol: "HTTPS",
  tls: { certificateRefs: [{ name: "cert" }] },
};

export function gateway(spec: object, name = "edge"): PolicyObject {
  return withSpec("Gateway", { gatewayClassName: "grapevine", listeners: [HTTPS], ...spec }, name);
}

export const ON_SERVICE = { parentRefs: [{ group: "", kind: "Service", name: "orders" }] };
export const TO_V2 = { backendRefs: [{ name: "orders-v2", port: 80 }] };
export const TARGETS = { targetRefs: [{ name: "orders" }] };

export function externalHost(spec: object): PolicyObject {
  const externalHostname = { hostname: "api.example.com" };
  const known = { type: "ExternalHostname", externalHostname, port: { number: 443 } };
  return withSpec("XBackend", { ...known, ...spec }, "payments");
}
