apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {script: "echo told; (sleep 1; kill 1) >/dev/null 2>&1 &"}
---
# This pod requests the process runtime and must still get a container.
apiVersion: v1
kind: Pod
metadata: {name: strict, annotations: {controlplane.dev/runtime: process}}
spec:
  nodeName: machine-1
  restartPolicy: Never
  securityContext: {runAsUser: 101, runAsGroup: 102, fsGroup: 7}
  volumes: [{name: settings, configMap: {name: settings, defaultMode: 0400}}]
  containers:
  - name: main
    image: tools
    command:
    - sh
    - -c
    - |
      trap 'echo bye; exit 7' TERM
      id -u; id -G; grep -E '^(CapBnd|NoNewPrivs|Seccomp):' /proc/self/status
      grep -q ' / overlay ro' /proc/mounts && echo read-only
      sleep 1000 & wait
    volumeMounts: [{name: settings, mountPath: /settings, subPath: script}]
    readinessProbe: {exec: {command: [cat, /settings]}, periodSeconds: 3, timeoutSeconds: 20}
    securityContext:
      capabilities: {drop: [ALL], add: [NET_ADMIN]}
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
---
# containerd subscribes to OOM events only once the container is running.
apiVersion: v1
kind: Pod
metadata: {name: greedy}
spec:
  nodeName: machine-1
  containers:
  - name: main
    image: tools
    command: [sh, -c, 'sleep 2; x=x; while :; do x=$x$x; done']
    resources: {limits: {memory: 30Mi, cpu: 500m}}
---
apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata: {name: unknown}
handler: unknown
---
apiVersion: v1
kind: Pod
metadata: {name: walled}
spec:
  nodeName: machine-1
  runtimeClassName: unknown
  containers: [{name: main, image: tools}]
