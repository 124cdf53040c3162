apiVersion: apps/v1
kind: Deployment
metadata: {name: planned}
spec:
  selector: {matchLabels: {app: planned}}
  template:
    metadata: {labels: {app: planned}}
    spec: {containers: [{name: c, image: i, resources: {requests: {cpu: 100m}}}]}
