# Storm's Nimbus and two supervisors, without authentication. Apply zookeeper.yaml first.
# The image has Storm and /opt/storm/conf on its CLASSPATH. No test runs this file: see docs/guides/spark-and-ci.md.
apiVersion: controlplane.dev/v1
kind: Queue
metadata: {name: storm}
spec: {guarantee: {cpu: 400m, memory: 2Gi}}
---
apiVersion: v1
kind: Namespace
metadata:
  name: storm
  labels: {controlplane.dev/queue: storm}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: storm, namespace: storm}
data:
  storm.yaml: |
    storm.zookeeper.servers:
      [zookeeper-0.zookeeper.zookeeper, zookeeper-1.zookeeper.zookeeper, zookeeper-2.zookeeper.zookeeper]
    nimbus.seeds: [nimbus-0.nimbus]
    storm.local.dir: /data
    storm.log.dir: /data/logs
    supervisor.slots.ports: [6700]
    worker.childopts: -Xmx192m
---
apiVersion: v1
kind: Service
metadata: {name: nimbus, namespace: storm}
spec: {clusterIP: None, selector: {app: nimbus}, ports: [{name: thrift, port: 6627}]}
---
apiVersion: v1
kind: Service
metadata: {name: supervisor, namespace: storm}
spec: {clusterIP: None, selector: {app: supervisor}, ports: [{name: slot, port: 6700}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: nimbus, namespace: storm}
spec:
  serviceName: nimbus
  selector: {matchLabels: {app: nimbus}}
  template:
    metadata: {labels: {app: nimbus}}
    spec:
      containers:
      - name: nimbus
        image: storm:local
        command: [java, -Xmx192m, -Dstorm.home=/opt/storm, org.apache.storm.daemon.nimbus.Nimbus]
        readinessProbe: {tcpSocket: {port: 6627}}
        resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {memory: 768Mi}}
        volumeMounts: [{name: data, mountPath: /data}, {name: config, mountPath: /opt/storm/conf}]
      volumes: [{name: config, configMap: {name: storm}}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: supervisor, namespace: storm}
spec:
  serviceName: supervisor
  replicas: 2
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: supervisor}}
  template:
    metadata: {labels: {app: supervisor}}
    spec:
      containers:
      - name: supervisor
        image: storm:local
        command: [java, -Xmx192m, -Dstorm.home=/opt/storm, org.apache.storm.daemon.supervisor.Supervisor]
        resources: {requests: {cpu: 100m, memory: 384Mi}, limits: {memory: 768Mi}}
        volumeMounts: [{name: data, mountPath: /data}, {name: config, mountPath: /opt/storm/conf}]
      volumes: [{name: config, configMap: {name: storm}}, {name: data, emptyDir: {}}]
