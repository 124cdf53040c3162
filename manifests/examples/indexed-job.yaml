# Five work items, two at a time. Each pod gets its own completion index.
apiVersion: batch/v1
kind: Job
metadata:
  name: pieces
spec:
  completions: 5
  parallelism: 2
  completionMode: Indexed
  backoffLimit: 3
  ttlSecondsAfterFinished: 600
  template:
    metadata:
      annotations: {controlplane.dev/runtime: process}
    spec:
      restartPolicy: Never
      containers:
      - name: piece
        image: busybox:1.36
        command: ["/bin/sh", "-c", "echo piece $JOB_COMPLETION_INDEX; sleep 1"]
        resources:
          requests:
            cpu: 100m
            memory: 16Mi
