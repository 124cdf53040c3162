# Four steps in a diamond. The report fails at its first attempt, to show the alarm and `controlplane workflow retry`.
apiVersion: controlplane.dev/v1
kind: Workflow
metadata:
  name: nightly
spec:
  schedule: "0 2 * * *"
  steps:
  - name: export
    job:
      backoffLimit: 0
      template:
        metadata:
          annotations: {controlplane.dev/runtime: process}
        spec:
          containers:
          - name: main
            image: busybox:1.36
            command: [sh, -c, 'echo exported for $WORKFLOW_RUN']
  - name: index
    after: [export]
    job:
      backoffLimit: 0
      template:
        metadata:
          annotations: {controlplane.dev/runtime: process}
        spec:
          containers:
          - name: main
            image: busybox:1.36
            command: [sh, -c, 'echo indexed']
  - name: report
    after: [export]
    job:
      backoffLimit: 0
      template:
        metadata:
          annotations: {controlplane.dev/runtime: process}
        spec:
          containers:
          - name: main
            image: busybox:1.36
            command: [sh, -c, 'echo attempt $WORKFLOW_ATTEMPT; test $WORKFLOW_ATTEMPT -gt 1']
  - name: alarm
    after: [index, report]
    when: AnyFailed
    job:
      backoffLimit: 0
      template:
        metadata:
          annotations: {controlplane.dev/runtime: process}
        spec:
          containers:
          - name: main
            image: busybox:1.36
            command: [sh, -c, 'echo $WORKFLOW_RUN needs attention']
