apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata:
      labels: {app: web}
      annotations: {controlplane.dev/runtime: process}
    spec:
      containers:
      - name: web
        image: busybox
        command: [sleep, "86400"]
        resources: {requests: {cpu: 500m, memory: 1Gi}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: report, namespace: shop}
spec:
  schedule: "@every 5s"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        metadata:
          annotations: {controlplane.dev/runtime: process}
        spec:
          restartPolicy: Never
          containers:
          - name: report
            image: busybox
            command: [echo, sales are up]
            resources: {requests: {cpu: 500m, memory: 1Gi}}
