# Production is scheduled first, so it gets freed capacity before the other queues.
apiVersion: v1
kind: Namespace
metadata:
  name: production
  labels: {controlplane.dev/queue: production}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
  namespace: production
spec:
  replicas: 3
  selector:
    matchLabels: {app: shop}
  template:
    metadata:
      annotations: {controlplane.dev/runtime: process}
      labels: {app: shop}
    spec:
      nodeSelector: {controlplane.dev/simulated: "true"}   # gives the same result on every host
      terminationGracePeriodSeconds: 5
      containers:
      - name: web
        image: busybox:1.36
        command: [sleep, "1000000"]
        resources:
          requests: {cpu: 8, memory: 1Gi}
