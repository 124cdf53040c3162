apiVersion: controlplane.dev/v1
kind: Framework
metadata: {name: analytics, namespace: analytics}
spec:
  tasks: 1
  wholeNode: true                  # offer whatever is free on a node
  resources: {cpu: 1, memory: 1Gi} # but no less than this
