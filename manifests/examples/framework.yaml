# A scheduler that places its own pods. Raise `tasks`, and `kubectl get offers` shows the capacity held for it.
apiVersion: controlplane.dev/v1
kind: Framework
metadata:
  name: render
spec:
  tasks: 0                             # offers are made while it has fewer unfinished tasks
  resources: {cpu: 250m, memory: 64Mi} # of one task
