# More pods than the three nodes can run. Each fits exactly where a DataNode or a Galera member has exited.
apiVersion: controlplane.dev/v1
kind: Queue
metadata: {name: backlog}
spec: {weight: 1}
---
apiVersion: v1
kind: Namespace
metadata:
  name: backlog
  labels: {controlplane.dev/queue: backlog}
---
apiVersion: batch/v1
kind: Job
metadata: {name: backlog, namespace: backlog}
spec:
  parallelism: 20
  backoffLimit: 100
  template:
    spec:
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      containers:
      - {name: idle, image: tools, command: [sleep, "3600"], resources: {requests: {cpu: 100m}}}
