# One pod on every node, including new and cordoned nodes.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: watchman
spec:
  selector:
    matchLabels: {app: watchman}
  template:
    metadata:
      annotations: {controlplane.dev/runtime: process}
      labels: {app: watchman}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: watchman
        image: busybox
        command: [sh, -c, "while true; do uptime; sleep 60; done"]
