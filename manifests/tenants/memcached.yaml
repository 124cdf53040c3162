# Three Memcached servers without authentication. Clients shard over memcached-N.memcached.memcached:11211.
apiVersion: controlplane.dev/v1
kind: Queue
metadata: {name: memcached}
spec: {guarantee: {cpu: 60m, memory: 240Mi}}
---
apiVersion: v1
kind: Namespace
metadata:
  name: memcached
  labels: {controlplane.dev/queue: memcached}
---
apiVersion: v1
kind: Service
metadata: {name: memcached, namespace: memcached}
spec: {clusterIP: None, selector: {app: memcached}, ports: [{name: memcache, port: 11211}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: memcached, namespace: memcached}
spec:
  serviceName: memcached
  replicas: 3
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: memcached}}
  template:
    metadata: {labels: {app: memcached}}
    spec:
      securityContext: {runAsUser: 11211, runAsNonRoot: true}
      containers:
      - name: memcached
        image: memcached:local
        command: [memcached, -m, "48", -c, "4096"]
        securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
        readinessProbe: {tcpSocket: {port: 11211}, periodSeconds: 3}
        resources: {requests: {cpu: 20m}, limits: {memory: 80Mi}}
