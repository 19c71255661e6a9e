/** The shop of shop.ts on real agents. */
import { fileURLToPath } from "node:url";
import { type MeshFile, readMeshText } from "../../rehearsal/files/mesh-file.ts";
import { Mesh } from "../../rehearsal/mesh.ts";
import { RealMesh } from "../../rehearsal/real/real-mesh.ts";

/** Where it runs, what clients send, and its route. The programs ignore the times. */
const LAYOUT = `
namespace: shop
zones: { east: [a, b], west: [c] }
network: { sameZone: 0ms, otherZone: 0ms }
clients:
  - { to: orders, via: [a], rate: 5, writes: 100%, timeout: 2s }
  - { to: web, via: [a], rate: 8, timeout: 2s }
services:
  web: { hosts: [a, c], time: 0ms }
  orders: { hosts: [b, c], time: 0ms }
  catalog: { hosts: [b, c], time: 0ms }
  payments: { hosts: [b, c], time: 0ms }
  reviews: { hosts: [c], time: 0ms }
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: { name: catalog }
spec:
  parentRefs: [{ group: "", kind: Service, name: catalog }]
  rules:
    - timeouts: { request: 1s, backendRequest: 300ms }
      retry: { codes: [504], attempts: 2, backoff: 25ms }
      backendRefs: [{ name: catalog, port: 80 }]
`;

/** Its till is behind a Gateway whose route splits the requests, and calls a gRPC service and an actor. */
export const TILL_LAYOUT = `
namespace: shop
zones: { east: [a, b], west: [c] }
network: { sameZone: 0ms, otherZone: 0ms }
clients:
  - { gateway: edge, host: shop.example, via: [a], rate: 10, timeout: 2s }
services:
  checkout: { hosts: [a, c], time: 0ms, calls: [tax, basket] }
  checkout-next: { hosts: [b], time: 0ms, calls: [tax, basket] }
  tax: { hosts: [b, c], time: 0ms, protocol: grpc }
  basket: { hosts: [b, c], time: 0ms, actor: { keys: 100 } }
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: { name: edge }
spec: { gatewayClassName: grapevine, listeners: [{ name: http, protocol: HTTP, port: 80 }] }
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: { name: checkout }
spec:
  parentRefs: [{ name: edge, port: 80 }]
  hostnames: [shop.example]
  rules:
    - backendRefs: [{ name: checkout, port: 80, weight: 80 }, { name: checkout-next, port: 80, weight: 20 }]
`;

export const SHOP = readMeshText(LAYOUT, "layout");
export const TILL = readMeshText(TILL_LAYOUT, "layout");

export async function startShop(layout: MeshFile = SHOP): Promise<RealMesh> {
  const real = new RealMesh(new Mesh(layout));
  await real.start(fileURLToPath(new URL("shop.ts", import.meta.url)));
  return real;
}
