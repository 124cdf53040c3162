# Two pods that are replaced if they terminate. ReplicaSets are usually created by a Deployment.
apiVersion: apps/v1
kind: ReplicaSet
metadata:
  name: pair
spec:
  replicas: 2
  selector:
    matchLabels:
      app: pair
  template:
    metadata:
      annotations: {controlplane.dev/runtime: process}
      labels:
        app: pair
    spec:
      containers:
      - name: main
        image: busybox:1.36
        command: [/bin/sh, -c, "sleep 3600"]
