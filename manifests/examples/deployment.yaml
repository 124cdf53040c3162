# Three replicas of a small service. Change the text and apply it again to see a rolling update.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  replicas: 3
  selector:
    matchLabels:
      app: web
  template:
    metadata:
      annotations: {controlplane.dev/runtime: process}
      labels:
        app: web
    spec:
      containers:
      - name: web
        image: busybox:1.36
        command:
        - /bin/sh
        - -c
        - while true; do echo "serving version 1"; sleep 10; done
