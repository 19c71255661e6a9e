# Only reviews may ask for ratings.
apiVersion: grapevine.dev/v1
kind: AccessPolicy
metadata: { name: ratings, namespace: bookstore }
spec:
  targetRefs: [{ name: ratings }]
  allow: [{ from: [bookstore/reviews] }]
