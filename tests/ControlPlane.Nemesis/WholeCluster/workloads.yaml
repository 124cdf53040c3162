# The pods leave evidence in DIRECTORY, which does not depend on what the cluster reports. Finished Jobs are deleted at
# once, so that their names cannot prevent a second run.
kind: Deployment
metadata: {name: work}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: evidence, hostPath: {path: DIRECTORY}}]
      containers:
      - name: main
        image: none
        volumeMounts: [{name: evidence, mountPath: /tmp/out}]
        command: [sh, -c, 'while touch /tmp/out/$POD; do sleep 1; done']
        env: [{name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
---
kind: CronJob
metadata: {name: work, annotations: {controlplane.dev/missed-runs: All}}
spec:
  schedule: "* * * * *"
  successfulJobsHistoryLimit: 0
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          volumes: [{name: evidence, hostPath: {path: DIRECTORY}}]
          containers:
          - name: main
            image: none
            volumeMounts: [{name: evidence, mountPath: /tmp/out}]
            command: [sh, -c, 'echo $JOB $JOB_UID >>/tmp/out/ledger; sleep 5']
            env:
            - {name: JOB, valueFrom: {fieldRef: {fieldPath: "metadata.labels['job-name']"}}}
            - {name: JOB_UID, valueFrom: {fieldRef: {fieldPath: "metadata.labels['controller-uid']"}}}
---
kind: Workflow
metadata: {name: work, annotations: {controlplane.dev/missed-runs: All}}
spec:
  schedule: R//PT15S
  successfulRunsHistoryLimit: 0
  steps:
  - name: a
    job: &job
      ttlSecondsAfterFinished: 0
      template:
        spec:
          volumes: [{name: evidence, hostPath: {path: DIRECTORY}}]
          containers:
          - name: main
            image: none
            volumeMounts: [{name: evidence, mountPath: /tmp/out}]
            command: [sh, -c, 'sleep 2; echo $WORKFLOW_SCHEDULED_TIME/$WORKFLOW_STEP $JOB_UID >>/tmp/out/ledger']
            env: [{name: JOB_UID, valueFrom: {fieldRef: {fieldPath: "metadata.labels['controller-uid']"}}}]
  - {name: b, after: [a], job: *job}
  - {name: c, after: [a], job: *job}
  - {name: d, after: [b, c], job: *job}
