# A working example of each of our kinds that users write, in spellings that are not the normal form.
# Argo CD applies them by their waves, and the test of Helm installs one wave after the other.
{apiVersion: controlplane.dev/v1, kind: Queue, metadata: {name: a-speech}, spec: {parent: b-nlp, limit: {cpu: 4}}}
---
{apiVersion: controlplane.dev/v1, kind: Queue, metadata: {name: b-nlp}, spec: {parent: c-research, limit: {nvidia.com/gpu: 8}}}
---
{apiVersion: controlplane.dev/v1, kind: Queue, metadata: {name: c-research}, spec: {limit: {memory: 2048Mi}}}
---
{apiVersion: controlplane.dev/v1, kind: Framework, metadata: {name: render}, spec: {tasks: 0, resources: {cpu: 0.25}}}
---
apiVersion: controlplane.dev/v1
kind: Workflow
metadata: {name: report}
spec:
  suspend: false
  steps:
  - name: first
    job:
      template:
        spec:
          containers:
          - {name: main, image: busybox, env: [{name: A, value: ""}], resources: {requests: {cpu: 1}, limits: {cpu: 1000m}}}
---
apiVersion: controlplane.dev/v1
kind: WorkflowRun
metadata: {name: fill}
spec:
  steps:
  - name: first
    job:
      template:
        spec:
          nodeSelector: {kubernetes.io/hostname: machine-1}
          volumes: [{name: files, persistentVolumeClaim: {claimName: files}}]
          containers:
          - name: main
            image: busybox
            command: [sh, -c, 'sleep 3; echo sunset > /files/photo']
            resources: {requests: {cpu: 0.01}}
            volumeMounts: [{name: files, mountPath: /files}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: files}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
---
apiVersion: controlplane.dev/v1
kind: DatabaseServer
metadata: {name: orders-postgres}
spec: {engine: postgres, version: VERSION, cpu: "0.01", size: 1024Mi, clients: [{podSelector: {}}]}
---
# It has one attempt.
apiVersion: batch/v1
kind: Job
metadata: {name: migration, annotations: {argocd.argoproj.io/sync-wave: "1"}}
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      containers:
      - name: main
        image: postgres:VERSION
        env: [{name: URL, valueFrom: {secretKeyRef: {name: orders-postgres-url, key: url}}}]
        command: [/usr/lib/postgresql/VERSION/bin/psql, $(URL), -c, create table orders ()]
---
apiVersion: controlplane.dev/v1
kind: VolumeBackup
metadata: {name: first, annotations: {argocd.argoproj.io/sync-wave: "1"}}
spec: {claim: files}
---
apiVersion: controlplane.dev/v1
kind: VolumeRestore
metadata: {name: copy, annotations: {argocd.argoproj.io/sync-wave: "2"}}
spec: {claim: copy, backup: first, replace: false}
---
apiVersion: controlplane.dev/v1
kind: VolumeMove
metadata: {name: away, annotations: {argocd.argoproj.io/sync-wave: "2"}}
spec: {claim: files, node: machine-2}
