# Two replicas of a host process that can share a node, because each gets a free port. The Service finds it by name.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: files
spec:
  replicas: 2
  selector: {matchLabels: {app: files}}
  template:
    metadata:
      labels: {app: files}
      annotations: {controlplane.dev/runtime: process, controlplane.dev/host-ports: http}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: files
        image: python:3-alpine
        command: [python3, -m, http.server, $(PORT)]
        readinessProbe: {httpGet: {port: http}, periodSeconds: 1}
---
apiVersion: v1
kind: Service
metadata:
  name: files
spec:
  selector: {app: files}
  ports:
  - {port: 80, targetPort: http}
