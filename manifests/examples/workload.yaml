# Templates for the groups of one training run, beside the group that was made from one. Programs that start such runs
# read the templates; the scheduler looks at the PodGroup alone.
apiVersion: scheduling.k8s.io/v1beta1
kind: Workload
metadata:
  name: fine-tuning
spec:
  podGroupTemplates:
  - name: workers
    schedulingPolicy:
      gang: {minCount: 2}
    disruptionMode: {all: {}}
---
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata:
  name: fine-tuning-workers
spec:
  workloadRef: {workloadName: fine-tuning, templateName: workers}
  schedulingPolicy:
    gang: {minCount: 2}
  # A more important pod takes the place of both workers or of none: one alone could not go on.
  disruptionMode: {all: {}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: fine-tuning
spec:
  completions: 2
  parallelism: 2
  template:
    metadata:
      annotations: {controlplane.dev/runtime: process}
    spec:
      schedulingGroup: {podGroupName: fine-tuning-workers}
      restartPolicy: Never
      containers:
      - name: worker
        image: busybox:1.36
        command: [sh, -c, "echo trained"]
        resources:
          requests: {cpu: 100m}
