# An existing directory, for one claim of the same class.
apiVersion: v1
kind: PersistentVolume
metadata:
  name: archive
spec:
  capacity:
    storage: 100Gi
  accessModes:
  - ReadWriteOnce
  storageClassName: archive
  hostPath:
    path: /srv/archive
