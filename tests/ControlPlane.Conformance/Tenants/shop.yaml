# A production service. The test sets its CPU request from the size of the nodes, and then scales it up.
apiVersion: controlplane.dev/v1
kind: Queue
metadata: {name: production}
spec: {tier: production}
---
apiVersion: v1
kind: Namespace
metadata:
  name: production
  labels: {controlplane.dev/queue: production}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop, namespace: production}
spec:
  replicas: 0
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      containers:
      - {name: nginx, image: nginx, readinessProbe: {httpGet: {port: 80}, periodSeconds: 2, timeoutSeconds: 10}}
