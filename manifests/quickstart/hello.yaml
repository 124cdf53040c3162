# The quick start example: a Job of three pods, two at a time, that needs only /bin/sh.
apiVersion: v1
kind: ConfigMap
metadata:
  name: greeting
data:
  text: Hello from ControlPlane
---
apiVersion: batch/v1
kind: Job
metadata:
  name: hello
spec:
  completions: 3
  parallelism: 2
  template:
    metadata:
      annotations: {controlplane.dev/runtime: process}   # use the host's /bin/sh, so no image is pulled
    spec:
      restartPolicy: Never
      containers:
      - name: hello
        image: busybox:1.36
        command:
        - /bin/sh
        - -c
        - |
          for n in 3 2 1; do echo "$n..."; sleep 1; done
          echo "$GREETING, pod $POD_NAME on $NODE_NAME"
        env:
        - name: GREETING
          valueFrom:
            configMapKeyRef:
              name: greeting
              key: text
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: NODE_NAME
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        resources:
          requests:
            cpu: 100m
            memory: 16Mi
