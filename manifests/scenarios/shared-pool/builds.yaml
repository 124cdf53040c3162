apiVersion: controlplane.dev/v1
kind: Framework
metadata: {name: builds, namespace: builds}
spec:
  tasks: 1
  wholeNode: true                  # offer whatever is free on a node
  resources: {cpu: 1, memory: 1Gi} # but no less than this
