apiVersion: v1
kind: Service
metadata: { name: storefront, namespace: bookstore }
spec:
  selector: { app: storefront }
  ports: [{ name: http, port: 9080 }]
---
apiVersion: v1
kind: Service
metadata: { name: catalog, namespace: bookstore }
spec:
  selector: { app: catalog }
  ports: [{ name: http, port: 9080 }]
---
apiVersion: v1
kind: Service
metadata: { name: reviews, namespace: bookstore }
spec:
  selector: { app: reviews }
  ports: [{ name: http, port: 9080 }]
---
apiVersion: v1
kind: Service
metadata: { name: ratings, namespace: bookstore }
spec:
  selector: { app: ratings }
  ports: [{ name: http, port: 9080 }]
---
apiVersion: v1
kind: Service
metadata: { name: reviews-v1, namespace: bookstore }
spec:
  selector: { app: reviews, version: v1 }
  ports: [{ name: http, port: 9080 }]
---
apiVersion: v1
kind: Service
metadata: { name: reviews-v2, namespace: bookstore }
spec:
  selector: { app: reviews, version: v2 }
  ports: [{ name: http, port: 9080 }]
