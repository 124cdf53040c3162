# Volumes that are retained when their claim is deleted. An administrator deletes the PersistentVolume and its directory.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: kept
provisioner: controlplane.dev/local
reclaimPolicy: Retain
volumeBindingMode: WaitForFirstConsumer
