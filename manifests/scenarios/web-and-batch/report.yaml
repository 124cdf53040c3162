# Runs every night at 02:30 Berlin time. To run it now:
# kubectl create job report-now --from=cronjob/report
apiVersion: batch/v1
kind: CronJob
metadata:
  name: report
spec:
  schedule: "30 2 * * *"
  timeZone: Europe/Berlin
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        metadata:
          annotations: {controlplane.dev/runtime: process}
        spec:
          restartPolicy: Never
          priorityClassName: batch
          containers:
          - name: report
            image: busybox:1.36
            command: [/bin/sh, -c, "echo \"report of $(date +%F) written\""]
            resources:
              requests: {cpu: 100m, memory: 32Mi}
