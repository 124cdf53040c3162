# Steps that run only once need no Workflow.
apiVersion: controlplane.dev/v1
kind: WorkflowRun
metadata:
  name: once
spec:
  steps:
  - name: build
    job:
      backoffLimit: 0
      template:
        metadata:
          annotations: {controlplane.dev/runtime: process}
        spec:
          containers:
          - name: main
            image: busybox:1.36
            command: [sh, -c, 'echo built']
  - name: clean
    after: [build]
    when: AllEnded
    job:
      backoffLimit: 0
      template:
        metadata:
          annotations: {controlplane.dev/runtime: process}
        spec:
          containers:
          - name: main
            image: busybox:1.36
            command: [sh, -c, 'echo cleaned']
