# The queues that `controlplane dev` creates by itself.
apiVersion: controlplane.dev/v1
kind: Queue
metadata:
  name: production
spec:
  tier: production
---
apiVersion: controlplane.dev/v1
kind: Queue
metadata:
  name: staging
spec:
  weight: 2
---
apiVersion: controlplane.dev/v1
kind: Queue
metadata:
  name: development
spec:
  weight: 1
