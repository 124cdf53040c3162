# A stored pod template. It does not run anything by itself.
apiVersion: v1
kind: PodTemplate
metadata:
  name: sleeper
template:
  metadata:
    annotations: {controlplane.dev/runtime: process}
    labels:
      app: sleeper
  spec:
    containers:
    - name: sleeper
      image: busybox:1.36
      command: ["sleep", "3600"]
