# A standalone pod with environment variables from a ConfigMap, a Secret and its own fields.
# Apply configmap.yaml, secret.yaml, serviceaccount.yaml and priorityclass.yaml first.
apiVersion: v1
kind: Pod
metadata:
  name: greeter
  annotations: {controlplane.dev/runtime: process}
  labels:
    app: greeter
spec:
  restartPolicy: Never
  serviceAccountName: greeter
  priorityClassName: soon
  containers:
  - name: greeter
    image: busybox:1.36
    command: ["/bin/sh", "-c", "echo $GREETING from $POD_NAME on $NODE_NAME, token of ${#TOKEN} letters"]
    envFrom:
    - configMapRef:
        name: greeting
    env:
    - name: TOKEN
      valueFrom:
        secretKeyRef:
          name: greeting-token
          key: token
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
        cpu: 50m
        memory: 16Mi
