# The shop's pods, and one from which to visit it. Apply services.yaml with it.
apiVersion: v1
kind: ServiceAccount
metadata: { name: storefront, namespace: bookstore }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: catalog, namespace: bookstore }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: reviews, namespace: bookstore }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: ratings, namespace: bookstore }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: shopper, namespace: bookstore }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: storefront, namespace: bookstore }
spec:
  selector: { matchLabels: { app: storefront, version: v1 } }
  template:
    metadata: { labels: { app: storefront, version: v1 } }
    spec:
      serviceAccountName: storefront
      containers:
        - name: storefront
          image: localhost/bookstore:1
          command: [python3, /shop/storefront/main.py]
          readinessProbe: { httpGet: { path: /healthz, port: 9080 }, periodSeconds: 2, timeoutSeconds: 5 }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: catalog, namespace: bookstore }
spec:
  selector: { matchLabels: { app: catalog, version: v1 } }
  template:
    metadata: { labels: { app: catalog, version: v1 } }
    spec:
      serviceAccountName: catalog
      containers:
        - name: catalog
          image: localhost/bookstore:1
          command: [node, /shop/catalog/main.mjs]
          readinessProbe: { httpGet: { path: /healthz, port: 9080 }, periodSeconds: 2, timeoutSeconds: 5 }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: reviews-v1, namespace: bookstore }
spec:
  selector: { matchLabels: { app: reviews, version: v1 } }
  template:
    metadata: { labels: { app: reviews, version: v1 } }
    spec:
      serviceAccountName: reviews
      containers:
        - name: reviews
          image: localhost/bookstore:1
          command: [/shop/reviews/reviews]
          env: [{ name: VERSION, value: v1 }]
          readinessProbe: { httpGet: { path: /healthz, port: 9080 }, periodSeconds: 2, timeoutSeconds: 5 }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: reviews-v2, namespace: bookstore }
spec:
  selector: { matchLabels: { app: reviews, version: v2 } }
  template:
    metadata: { labels: { app: reviews, version: v2 } }
    spec:
      serviceAccountName: reviews
      containers:
        - name: reviews
          image: localhost/bookstore:1
          command: [/shop/reviews/reviews]
          env: [{ name: VERSION, value: v2 }]
          readinessProbe: { httpGet: { path: /healthz, port: 9080 }, periodSeconds: 2, timeoutSeconds: 5 }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: ratings, namespace: bookstore }
spec:
  selector: { matchLabels: { app: ratings, version: v1 } }
  template:
    metadata: { labels: { app: ratings, version: v1 } }
    spec:
      serviceAccountName: ratings
      containers:
        - name: ratings
          image: localhost/bookstore:1
          command: [node, /shop/ratings/main.mjs]
          readinessProbe: { httpGet: { path: /healthz, port: 9080 }, periodSeconds: 2, timeoutSeconds: 5 }
---
apiVersion: v1
kind: Pod
metadata: { name: shopper, namespace: bookstore }
spec:
  serviceAccountName: shopper
  terminationGracePeriodSeconds: 1
  containers: [{ name: shopper, image: "localhost/bookstore:1", command: [sleep, "1000000"] }]
