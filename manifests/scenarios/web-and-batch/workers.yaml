# A worker pool next to the service. Scale it with `kubectl scale deployment/workers --replicas=10`.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: workers
spec:
  replicas: 2
  selector:
    matchLabels: {app: workers}
  template:
    metadata:
      annotations: {controlplane.dev/runtime: process}
      labels: {app: workers}
    spec:
      priorityClassName: batch
      containers:
      - name: worker
        image: busybox:1.36
        command: [/bin/sh, -c]
        args:
        - |
          trap 'exit 0' TERM
          task=1
          while true; do echo "task $task done"; task=$((task + 1)); sleep 1; done
        resources:
          requests: {cpu: 50m, memory: 16Mi}
