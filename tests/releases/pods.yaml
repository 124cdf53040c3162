# Run by every release. The empty values are stored as written by both releases, although Kubernetes drops them.
apiVersion: v1
kind: Namespace
metadata: {name: release}
---
apiVersion: batch/v1
kind: Job
metadata: {name: running, namespace: release}
spec:
  template:
    metadata: {annotations: {}}
    spec:
      restartPolicy: OnFailure
      hostNetwork: false
      nodeSelector: {}
      volumes: []
      terminationGracePeriodSeconds: 1
      tolerations: [{operator: Exists}]
      containers:
      - name: main
        image: busybox
        command: [sh, -c, 'echo "started as $$$$"; exec sleep 3600']
        args: []
        workingDir: ""
        stdin: false
        env: [{name: EMPTY, value: ""}]
---
apiVersion: batch/v1
kind: Job
metadata: {name: finished, namespace: release}
spec:
  template:
    spec:
      restartPolicy: Never
      tolerations: [{operator: Exists}]
      containers: [{name: main, image: busybox, command: [echo, "written by a release"]}]
