# What `controlplane volume` creates. Each starts at once, so apply one at a time.
apiVersion: controlplane.dev/v1
kind: VolumeBackup
metadata:
  name: before-upgrade
spec:
  claim: data-db-0
---
apiVersion: controlplane.dev/v1
kind: VolumeRestore
metadata:
  name: scratch
spec:
  claim: scratch
  backup: before-upgrade
---
apiVersion: controlplane.dev/v1
kind: VolumeMove
metadata:
  name: to-worker-2
spec:
  claim: data-db-0
  node: worker-2
