# Three pods with stable names (member-0, member-1, member-2) and their own volumes. They start in order, and updates
# roll out in reverse order.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: member
spec:
  serviceName: member
  replicas: 3
  selector:
    matchLabels:
      app: member
  template:
    metadata:
      annotations: {controlplane.dev/runtime: process}
      labels:
        app: member
    spec:
      containers:
      - name: member
        image: busybox:1.36
        command:
        - /bin/sh
        - -c
        - while true; do date >> /data/log; echo "I am $(hostname), seen $(wc -l < /data/log) times"; sleep 10; done
        volumeMounts:
        - name: data
          mountPath: /data
  volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 1Gi
