# HDFS with one NameNode, and DataNodes on three nodes. It has no Kerberos, so any pod can act as any user.
# The image has Hadoop and /etc/hadoop on its CLASSPATH, and a user with the ID 1000.
apiVersion: controlplane.dev/v1
kind: Queue
metadata: {name: hdfs}
spec: {guarantee: {cpu: 400m, memory: 1Gi}}
---
apiVersion: v1
kind: Namespace
metadata:
  name: hdfs
  labels: {controlplane.dev/queue: hdfs}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: hadoop, namespace: hdfs}
data:
  core-site.xml: |
    <configuration>
      <property><name>fs.defaultFS</name><value>hdfs://namenode-0.namenode.hdfs:8020</value></property>
      <property><name>hadoop.tmp.dir</name><value>/data</value></property>
    </configuration>
  hdfs-site.xml: |
    <configuration>
      <property><name>dfs.namenode.rpc-bind-host</name><value>0.0.0.0</value></property>
      <property><name>dfs.client.use.datanode.hostname</name><value>true</value></property>
      <property><name>dfs.datanode.address</name><value>0.0.0.0:9866</value></property>
      <property><name>dfs.datanode.ipc.address</name><value>0.0.0.0:9867</value></property>
      <property><name>dfs.webhdfs.enabled</name><value>false</value></property>
    </configuration>
  log4j.properties: |
    log4j.rootLogger=INFO,err
    log4j.appender.err=org.apache.log4j.ConsoleAppender
    log4j.appender.err.target=System.err
    log4j.appender.err.layout=org.apache.log4j.SimpleLayout
---
apiVersion: v1
kind: Service
metadata: {name: namenode, namespace: hdfs}
spec: {clusterIP: None, publishNotReadyAddresses: true, selector: {app: namenode}, ports: [{name: rpc, port: 8020}]}
---
apiVersion: v1
kind: Service
metadata: {name: datanode, namespace: hdfs}
spec: {clusterIP: None, publishNotReadyAddresses: true, selector: {app: datanode}, ports: [{name: data, port: 9866}]}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: datanode, namespace: hdfs}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: datanode}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: namenode, namespace: hdfs}
spec:
  serviceName: namenode
  selector: {matchLabels: {app: namenode}}
  template:
    metadata: {labels: {app: namenode}}
    spec:
      securityContext: {runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000}
      containers:
      - name: namenode
        image: hadoop:local
        command:
        - sh
        - -ec
        - |
          main=org.apache.hadoop.hdfs.server.namenode.NameNode
          [ -d /data/dfs/name/current ] || java -Xmx256m $main -format -nonInteractive
          exec java -Xmx256m $main
        readinessProbe: {tcpSocket: {port: 8020}, periodSeconds: 3}
        resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {memory: 768Mi}}
        volumeMounts: [{name: data, mountPath: /data}, {name: config, mountPath: /etc/hadoop}]
      volumes: [{name: config, configMap: {name: hadoop}}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: datanode, namespace: hdfs}
spec:
  serviceName: datanode
  replicas: 3
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: datanode}}
  template:
    metadata: {labels: {app: datanode}}
    spec:
      securityContext: {runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {labelSelector: {matchLabels: {app: datanode}}, topologyKey: kubernetes.io/hostname}
      containers:
      - name: datanode
        image: hadoop:local
        command: [java, -Xmx192m, org.apache.hadoop.hdfs.server.datanode.DataNode]
        readinessProbe: {tcpSocket: {port: 9867}, periodSeconds: 5}
        resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {memory: 512Mi}}
        volumeMounts: [{name: data, mountPath: /data}, {name: config, mountPath: /etc/hadoop}]
      volumes: [{name: config, configMap: {name: hadoop}}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
