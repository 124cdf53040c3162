# Two groups that are scheduled all-or-nothing, because the readers depend on the writers.
apiVersion: scheduling.k8s.io/v1beta1
kind: CompositePodGroup
metadata:
  name: pipeline
spec:
  schedulingPolicy:
    gang: {minGroupCount: 2}
---
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata:
  name: readers
spec:
  parentCompositePodGroupName: pipeline
  schedulingPolicy:
    gang: {minCount: 2}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: readers
spec:
  completions: 2
  parallelism: 2
  template:
    metadata:
      annotations: {controlplane.dev/runtime: process}
    spec:
      schedulingGroup: {podGroupName: readers}
      restartPolicy: Never
      containers:
      - name: worker
        image: busybox:1.36
        command: [echo, one of the readers]
        resources:
          requests: {cpu: 50m}
---
apiVersion: scheduling.k8s.io/v1beta1
kind: PodGroup
metadata:
  name: writers
spec:
  parentCompositePodGroupName: pipeline
  schedulingPolicy:
    gang: {minCount: 2}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: writers
spec:
  completions: 2
  parallelism: 2
  template:
    metadata:
      annotations: {controlplane.dev/runtime: process}
    spec:
      schedulingGroup: {podGroupName: writers}
      restartPolicy: Never
      containers:
      - name: worker
        image: busybox:1.36
        command: [echo, one of the writers]
        resources:
          requests: {cpu: 50m}
