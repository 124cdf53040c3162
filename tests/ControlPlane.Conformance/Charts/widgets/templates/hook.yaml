apiVersion: batch/v1
kind: Job
metadata:
  name: migrate
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback,pre-delete
spec:
  template:
    metadata:
      annotations: {controlplane.dev/runtime: process}
    spec:
      restartPolicy: Never
      containers:
      - name: main
        image: none
        command: [echo, "{{ .Values.defaultColor }}"]
