# Waits for a slow catalog instead of asking it again.
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: { name: catalog }
spec:
  parentRefs: [{ group: "", kind: Service, name: catalog }]
  rules:
    - timeouts: { request: 1800ms }
      backendRefs: [{ name: catalog, port: 80 }]
