# Ratings fail for the user "unlucky" only.
apiVersion: grapevine.dev/v1
kind: Fault
metadata: { name: broken-ratings, namespace: bookstore }
spec:
  targetRefs: [{ kind: Service, name: ratings }]
  headers: [{ name: x-user, value: unlucky }]
  expires: 10m
  percent: 100
  abort: 503
