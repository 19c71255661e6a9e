# A shop in two zones. Try: grapevine sim try examples/shop/mesh.yaml "power west"
version: 1
namespace: shop
zones:
  east: [a, b]
  west: [c]
clients:
  - { to: web, rate: 8, timeout: 2s }
  - { to: orders, rate: 3, writes: 100%, timeout: 2s }
services:
  web:
    hosts: [a, c]
    time: { p50: 11ms, p99: 50ms }
    calls:
      - parallel: [catalog, { to: reviews, timeout: 500ms }]
  catalog:
    hosts: [b, c]
    time: { p50: 24ms, p99: 90ms }
  reviews:
    hosts: [c]
    time: { p50: 45ms, p99: 72ms }
  orders:
    hosts: [b, c]
    time: { p50: 15ms, p99: 44ms }
    calls:
      - catalog
      - { to: payments, writes: 100% }
  payments:
    hosts: [b, c]
    time: { p50: 236ms, p99: 294ms }
    workers: 4 or 1?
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
