# Staging and development share capacity in a 2:1 ratio.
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
      nodeSelector: {controlplane.dev/simulated: "true"}   # gives the same result on every host
      terminationGracePeriodSeconds: 5
      containers:
      - name: web
        image: busybox:1.36
        command: [sleep, "1000000"]
        resources:
          requests: {cpu: 8, memory: 1Gi}
