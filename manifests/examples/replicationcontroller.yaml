# Two replicas of a small service, using the predecessor of ReplicaSets and Deployments.
apiVersion: v1
kind: ReplicationController
metadata:
  name: old-web
spec:
  replicas: 2
  template:
    metadata:
      annotations: {controlplane.dev/runtime: process}
      labels:
        app: old-web
    spec:
      containers:
      - name: web
        image: busybox:1.36
        command:
        - /bin/sh
        - -c
        - while true; do echo "serving"; sleep 10; done
