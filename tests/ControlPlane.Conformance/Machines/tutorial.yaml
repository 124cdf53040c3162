# A client on each machine.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: client}
spec:
  selector: {matchLabels: {app: client}}
  template:
    metadata: {labels: {app: client}}
    spec:
      containers: [{name: client, image: tools, command: [sleep, "1000"]}]
---
apiVersion: v1
kind: Service
metadata: {name: store}
spec: {clusterIP: None, selector: {app: store}, ports: [{name: http, port: 80}]}
---
# One pod per host. The init container records each start on the pod's volume, which nginx serves.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: store}
spec:
  serviceName: store
  replicas: 3
  selector: {matchLabels: {app: store}}
  template:
    metadata: {labels: {app: store}}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {labelSelector: {matchLabels: {app: store}}, topologyKey: kubernetes.io/hostname}
      initContainers:
      - name: note
        image: tools
        command: [sh, -c, 'hostname -f >> /www/index.html; head -c 3000000 /dev/zero > /www/large']
        volumeMounts: [{name: www, mountPath: /www}]
      containers:
      - name: nginx
        image: nginx
        volumeMounts: [{name: www, mountPath: /www}]
        readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 1, timeoutSeconds: 10}
  volumeClaimTemplates:
  - metadata: {name: www}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: fetch}
spec:
  template:
    spec:
      restartPolicy: Never
      initContainers:
      - name: sidecar
        image: nginx
        restartPolicy: Always
        startupProbe: {tcpSocket: {port: 80}, periodSeconds: 1, failureThreshold: 60}
      containers: [{name: fetch, image: tools, command: [curl, -sS, localhost]}]
