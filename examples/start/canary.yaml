apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: { name: web }
spec:
  parentRefs: [{ group: "", kind: Service, name: web }]
  rules:
    - backendRefs:
        - { name: web, port: 80, weight: 90 }
        - { name: web-v2, port: 80, weight: 10 }
