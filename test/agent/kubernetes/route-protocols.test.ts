import { expect, test } from "vitest";
import { protocolOf } from "../../../agent/kubernetes/node/instances.ts";
import { RouteProtocols } from "../../../agent/kubernetes/node/route-protocols.ts";
import type { Service } from "../../../agent/kubernetes/objects.ts";
import type { PolicyDocument } from "../../../core/policy.ts";
import { GATEWAY_GROUP as group } from "../../../policies/documents/kind-schema.ts";

const PORTS = [
  { port: 1 },
  { port: 2, name: "tcp-db" },
  { port: 3, name: "https" },
  { port: 4, appProtocol: "kubernetes.io/h2c" },
];
const WEB: Service = {
  metadata: { name: "web", namespace: "shop" },
  spec: { ports: [...PORTS, { port: 5 }] },
};
const protocolsOf = ({ spec }: Service) => spec.ports?.map(protocolOf).join();

function routeOf(kind: string, namespace: string): PolicyDocument {
  const backendRefs = PORTS.map(({ port }) => ({ name: "web", namespace: "shop", port }));
  const spec = { parentRefs: [{ name: "edge" }], rules: [{ backendRefs }] };
  const metadata = { name: "route", namespace };
  const object = { apiVersion: `${group}/v1`, kind, metadata, spec };
  return { group, kind, ...metadata, object } as unknown as PolicyDocument;
}

test.each([
  ["HTTPRoute", "shop", "http,tcp,http,h2c,tcp", "http,tcp,tcp,h2c,tcp"],
  ["GRPCRoute", "shop", "grpc,tcp,grpc,h2c,tcp", "grpc,tcp,tcp,h2c,tcp"],
  ["TCPRoute", "shop", "tcp,tcp,tcp,h2c,tcp", "tcp,tcp,tcp,h2c,tcp"],
  ["HTTPRoute", "stranger", "tcp,tcp,tcp,h2c,tcp", "tcp,tcp,tcp,h2c,tcp"],
])("a %s of %s has the ports offered as %s, and dialled as %s", (kind, namespace, ...expected) => {
  const { asOffered, asDialled } = new RouteProtocols([routeOf(kind, namespace)]);
  expect([asOffered(WEB), asDialled(WEB)].map(protocolsOf)).toEqual(expected);
});
