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
---
# A singleton holds a lock while it runs, so a second copy notices the first.
kind: StatefulSet
metadata: {name: one, namespace: hosts}
spec:
  selector: {matchLabels: {app: one}}
  template:
    metadata: {labels: {app: one}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: evidence, hostPath: {path: DIRECTORY}}]
      containers:
      - name: main
        image: none
        volumeMounts: [{name: evidence, mountPath: /tmp/out}]
        command:
        - sh
        - -c
        - |
          exec 9>/tmp/out/$APP.lock
          flock -n 9 || echo "singleton $APP ran twice: again on $NODE" >>/tmp/out/violations
          echo $NODE >/tmp/out/$APP.node
          exec sleep 1000000
        env:
        - {name: APP, valueFrom: {fieldRef: {fieldPath: "metadata.labels['app']"}}}
        - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
---
kind: Deployment
metadata: {name: recreate, namespace: hosts}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: recreate}}
  template:
    metadata: {labels: {app: recreate}}
    spec:
      terminationGracePeriodSeconds: 1
      # A Deployment replaces an evicted pod without waiting for it, so only fencing may evict this one.
      tolerations:
      - {key: node.kubernetes.io/unreachable, operator: Exists}
      - {key: node.kubernetes.io/not-ready, operator: Exists}
      volumes: [{name: evidence, hostPath: {path: DIRECTORY}}]
      containers:
      - name: main
        image: none
        volumeMounts: [{name: evidence, mountPath: /tmp/out}]
        command:
        - sh
        - -c
        - |
          exec 9>/tmp/out/$APP.lock
          flock -n 9 || echo "singleton $APP ran twice: again on $NODE" >>/tmp/out/violations
          echo $NODE >/tmp/out/$APP.node
          exec sleep 1000000
        env:
        - {name: APP, valueFrom: {fieldRef: {fieldPath: "metadata.labels['app']"}}}
        - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
---
kind: RoleBinding
metadata: {name: caller, namespace: hosts}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
subjects: [{kind: ServiceAccount, name: default, namespace: hosts}]
---
# Reads from the API as an in-cluster client does, and records each status code.
kind: DaemonSet
metadata: {name: caller, namespace: hosts}
spec:
  selector: {matchLabels: {app: caller}}
  template:
    metadata: {labels: {app: caller}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: evidence, hostPath: {path: DIRECTORY}}]
      containers:
      - name: main
        image: none
        volumeMounts: [{name: evidence, mountPath: /tmp/out}]
        command:
        - sh
        - -c
        - |
          cd /var/run/secrets/kubernetes.io/serviceaccount
          while sleep 0.5; do
            curl -s -m 5 --noproxy '*' -o /dev/null -w '%{http_code}\n' --cacert ca.crt -H "Authorization: Bearer `cat token`" \
              https://$KUBERNETES_SERVICE_HOST:$KUBERNETES_SERVICE_PORT/api/v1/namespaces/hosts/serviceaccounts/default \
              >>/tmp/out/calls-$NODE
          done
        env: [{name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
