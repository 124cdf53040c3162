# A ZooKeeper ensemble on three nodes. It never calls the API, so it has no Role and no token.
apiVersion: controlplane.dev/v1
kind: Queue
metadata: {name: zookeeper}
spec: {guarantee: {cpu: 300m, memory: 768Mi}}
---
apiVersion: v1
kind: Namespace
metadata:
  name: zookeeper
  labels: {controlplane.dev/queue: zookeeper}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: zookeeper, namespace: zookeeper}
automountServiceAccountToken: false
---
apiVersion: v1
kind: ConfigMap
metadata: {name: zookeeper, namespace: zookeeper}
data:
  zoo.cfg: |
    dataDir=/data
    clientPort=2181
    tickTime=2000
    initLimit=30
    syncLimit=15
    admin.enableServer=false
    quorumListenOnAllIPs=true
    server.1=zookeeper-0.zookeeper:2888:3888
    server.2=zookeeper-1.zookeeper:2888:3888
    server.3=zookeeper-2.zookeeper:2888:3888
---
apiVersion: v1
kind: Service
metadata: {name: zookeeper, namespace: zookeeper}
spec:
  clusterIP: None
  publishNotReadyAddresses: true   # the members must resolve each other to become ready
  selector: {app: zookeeper}
  ports: [{name: client, port: 2181}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: zookeeper, namespace: zookeeper}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: zookeeper}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: zookeeper, namespace: zookeeper}
spec:
  serviceName: zookeeper
  replicas: 3
  podManagementPolicy: Parallel    # no member is ready without a quorum
  selector:
    matchLabels: {app: zookeeper}
  template:
    metadata:
      labels: {app: zookeeper}
    spec:
      serviceAccountName: zookeeper
      securityContext: {runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {labelSelector: {matchLabels: {app: zookeeper}}, topologyKey: kubernetes.io/hostname}
      containers:
      - name: zookeeper
        image: zookeeper:local
        command:
        - sh
        - -ec
        - |
          expr "${HOSTNAME##*-}" + 1 > /data/myid
          exec java -Xmx128m org.apache.zookeeper.server.quorum.QuorumPeerMain /config/zoo.cfg
        readinessProbe:
          exec: {command: [sh, -c, "echo srvr | nc 127.0.0.1 2181 | grep Mode"]}
          periodSeconds: 5
          timeoutSeconds: 10
        resources:
          requests: {cpu: 100m, memory: 256Mi}
        volumeMounts: [{name: data, mountPath: /data}, {name: config, mountPath: /config}]
      volumes: [{name: config, configMap: {name: zookeeper}}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
