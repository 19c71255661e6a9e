# v1 answers, and v2 gets a copy of each request.
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: { name: reviews, namespace: bookstore }
spec:
  parentRefs: [{ group: "", kind: Service, name: reviews, port: 9080 }]
  rules:
    - filters:
        - type: RequestMirror
          requestMirror: { backendRef: { name: reviews-v2, port: 9080 } }
      backendRefs: [{ name: reviews-v1, port: 9080 }]
