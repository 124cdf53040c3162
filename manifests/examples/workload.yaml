# Group templates for a training run, and a group created from one. Workload controllers read the templates, while the
# scheduler uses only the PodGroup.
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
  # Preempt both workers or neither, because one cannot make progress alone.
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
