# Pods with `runtimeClassName: sandboxed` run under containerd's runtime `runsc` (gVisor), on the nodes that have it.
apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata:
  name: sandboxed
handler: runsc
overhead:
  podFixed: {cpu: 100m, memory: 64Mi}
scheduling:
  nodeSelector: {example.com/gvisor: "true"}
  tolerations:
  - {key: example.com/sandboxed, operator: Exists, effect: NoSchedule}
