# A hostNetwork pod that resolves another pod by name.
apiVersion: v1
kind: Pod
metadata: {name: from-machine}
spec:
  nodeName: machine-1
  hostNetwork: true
  dnsPolicy: ClusterFirstWithHostNet
  restartPolicy: Never
  containers:
  - {name: ask, image: tools, command: [sh, -c, 'until curl -fsm 2 store-0.store; do sleep 1; done']}
