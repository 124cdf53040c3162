# For releases that serve apps/v1. A new binary must not roll these out because of their empty values.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: release}
spec:
  paused: false
  selector: {matchLabels: {app: web}, matchExpressions: []}
  template:
    metadata: {labels: {app: web}, annotations: {}}
    spec:
      hostNetwork: false
      nodeSelector: {}
      volumes: []
      terminationGracePeriodSeconds: 1
      tolerations: [{operator: Exists}]
      containers:
      - {name: main, image: busybox, command: [sleep, "3600"], args: [], stdin: false, env: [{name: EMPTY, value: ""}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: release}
spec:
  serviceName: db
  selector: {matchLabels: {app: db}, matchExpressions: []}
  template:
    metadata: {labels: {app: db}, annotations: {}}
    spec:
      hostNetwork: false
      nodeSelector: {}
      volumes: []
      terminationGracePeriodSeconds: 1
      tolerations: [{operator: Exists}]
      containers:
      - {name: main, image: busybox, command: [sleep, "3600"], args: [], stdin: false, env: [{name: EMPTY, value: ""}]}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: daemon, namespace: release}
spec:
  minReadySeconds: 0
  selector: {matchLabels: {app: daemon}, matchExpressions: []}
  template:
    metadata: {labels: {app: daemon}, annotations: {}}
    spec:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchFields: [{key: metadata.name, operator: In, values: [node-1]}]}]
      hostNetwork: false
      nodeSelector: {}
      volumes: []
      terminationGracePeriodSeconds: 1
      tolerations: [{operator: Exists}]
      containers:
      - {name: main, image: busybox, command: [sleep, "3600"], args: [], stdin: false, env: [{name: EMPTY, value: ""}]}
