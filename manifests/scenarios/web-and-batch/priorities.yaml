# Production is scheduled first. Batch jobs use the remaining capacity.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: production
value: 1000
description: Services that users wait for.
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: batch
value: 100
description: Work that may wait.
