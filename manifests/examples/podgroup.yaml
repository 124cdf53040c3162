# Four workers that are scheduled all-or-nothing. A lone worker would hold capacity while it waits for the others.
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata:
  name: training
spec:
  schedulingPolicy:
    gang: {minCount: 4}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: training
spec:
  completions: 4
  parallelism: 4
  completionMode: Indexed
  template:
    metadata:
      annotations: {controlplane.dev/runtime: process}
    spec:
      schedulingGroup: {podGroupName: training}
      restartPolicy: Never
      containers:
      - name: worker
        image: busybox:1.36
        command: [sh, -c, "echo worker $JOB_COMPLETION_INDEX of 4"]
        resources:
          requests: {cpu: 100m}
