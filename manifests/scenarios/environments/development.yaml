# Development may borrow idle capacity. Its twelve pods of 8 CPUs request more than the cluster has.
apiVersion: v1
kind: Namespace
metadata:
  name: development
  labels: {controlplane.dev/queue: development}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: experiments
  namespace: development
spec:
  replicas: 12
  selector:
    matchLabels: {app: experiments}
  template:
    metadata:
      annotations: {controlplane.dev/runtime: process}
      labels: {app: experiments}
    spec:
      nodeSelector: {controlplane.dev/simulated: "true"}   # gives the same result on every host
      terminationGracePeriodSeconds: 5
      containers:
      - name: train
        image: busybox:1.36
        command: [sleep, "1000000"]
        resources:
          requests: {cpu: 8, memory: 1Gi}
