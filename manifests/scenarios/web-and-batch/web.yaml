# A highly available service: three replicas, at least two of which keep running during rollouts and drains.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  annotations:
    controlplane.dev/rollback-on-failure: "true"   # roll back a revision that does not become ready
spec:
  replicas: 3
  minReadySeconds: 3            # a pod that exits sooner does not count as available
  progressDeadlineSeconds: 20
  selector:
    matchLabels: {app: web}
  strategy:
    rollingUpdate: {maxUnavailable: 1, maxSurge: 1}
  template:
    metadata:
      annotations: {controlplane.dev/runtime: process}
      labels: {app: web}
    spec:
      priorityClassName: production
      containers:
      - name: web
        image: busybox:1.36
        command: [/bin/sh, -c]
        args:
        - |
          trap 'echo "$POD_NAME ends its open requests"; exit 0' TERM
          while true; do echo "$POD_NAME serves version $VERSION"; sleep 1; done
        env:
        - {name: VERSION, value: "1"}
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        resources:
          requests: {cpu: 100m, memory: 32Mi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: web
spec:
  minAvailable: 2
  selector:
    matchLabels: {app: web}
