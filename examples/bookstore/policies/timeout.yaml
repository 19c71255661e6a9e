# Reviews wait two seconds for a rating.
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: { name: ratings, namespace: bookstore }
spec:
  parentRefs: [{ group: "", kind: Service, name: ratings, port: 9080 }]
  rules:
    - timeouts: { request: 2s }
      backendRefs: [{ name: ratings, port: 9080 }]
---
# For the user "patient", ratings take longer than that.
apiVersion: grapevine.dev/v1
kind: Fault
metadata: { name: slow-ratings, namespace: bookstore }
spec:
  targetRefs: [{ kind: Service, name: ratings }]
  headers: [{ name: x-user, value: patient }]
  expires: 10m
  percent: 100
  delay: 20s
