# Staging shares with development, two to one.
apiVersion: v1
kind: Namespace
metadata:
  name: staging
  labels: {controlplane.dev/queue: staging}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: preview
  namespace: staging
spec:
  replicas: 4
  selector:
    matchLabels: {app: preview}
  template:
    metadata:
      annotations: {controlplane.dev/runtime: process}
      labels: {app: preview}
    spec:
      nodeSelector: {controlplane.dev/simulated: "true"}   # so that the picture is the same on every machine
      terminationGracePeriodSeconds: 5
      containers:
      - name: web
        image: busybox:1.36
        command: [sleep, "1000000"]
        resources:
          requests: {cpu: 8, memory: 1Gi}
