# A directory that outlives its pods. The first pod selects the node, and later pods with this claim run there too.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: notes
spec:
  accessModes:
  - ReadWriteOnce
  resources:
    requests:
      storage: 1Gi
---
apiVersion: v1
kind: Pod
metadata:
  name: writer
  annotations: {controlplane.dev/runtime: process}
spec:
  restartPolicy: Never
  containers:
  - name: writer
    image: busybox:1.36
    command:
    - /bin/sh
    - -c
    - date >> /notes/visits; cat /notes/visits
    volumeMounts:
    - name: notes
      mountPath: /notes
  volumes:
  - name: notes
    persistentVolumeClaim:
      claimName: notes
