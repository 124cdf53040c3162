# Three Kafka brokers that are also the KRaft controllers. The listeners have no authentication.
# The image has the start script of apache/kafka. No test runs this file: see docs/guides/spark-and-ci.md.
apiVersion: controlplane.dev/v1
kind: Queue
metadata: {name: kafka}
spec: {guarantee: {cpu: 1, memory: 2Gi}}
---
apiVersion: v1
kind: Namespace
metadata:
  name: kafka
  labels: {controlplane.dev/queue: kafka}
---
apiVersion: v1
kind: Service
metadata: {name: brokers, namespace: kafka}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: kafka}
  ports: [{name: client, port: 9092}, {name: quorum, port: 9093}]
---
apiVersion: v1
kind: Service
metadata: {name: bootstrap, namespace: kafka}
spec:
  selector: {app: kafka}
  ports: [{name: client, port: 9092}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: kafka, namespace: kafka}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: kafka}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: kafka, namespace: kafka}
spec:
  serviceName: brokers
  replicas: 3
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector: {matchLabels: {app: kafka}}
  template:
    metadata: {labels: {app: kafka}}
    spec:
      enableServiceLinks: false   # the image turns every KAFKA_* variable into a setting
      terminationGracePeriodSeconds: 90
      securityContext: {fsGroup: 1000}
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        labelSelector: {matchLabels: {app: kafka}}
      containers:
      - name: kafka
        image: kafka:local
        env:
        - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
        - {name: KAFKA_NODE_ID, valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}}
        - {name: KAFKA_PROCESS_ROLES, value: "broker,controller"}
        - {name: KAFKA_LISTENERS, value: "PLAINTEXT://:9092,CONTROLLER://:9093"}
        - {name: KAFKA_ADVERTISED_LISTENERS, value: "PLAINTEXT://$(POD).brokers.$(NAMESPACE).svc.cluster.local:9092"}
        - {name: KAFKA_CONTROLLER_LISTENER_NAMES, value: CONTROLLER}
        - name: KAFKA_CONTROLLER_QUORUM_VOTERS
          value: "0@kafka-0.brokers:9093,1@kafka-1.brokers:9093,2@kafka-2.brokers:9093"
        - {name: KAFKA_LOG_DIRS, value: /var/lib/kafka/data}
        - {name: KAFKA_DEFAULT_REPLICATION_FACTOR, value: "3"}
        - {name: KAFKA_MIN_INSYNC_REPLICAS, value: "2"}
        - {name: KAFKA_NUM_PARTITIONS, value: "6"}
        # For small nodes.
        - {name: KAFKA_LOG_CLEANER_DEDUPE_BUFFER_SIZE, value: "4000000"}
        - {name: KAFKA_HEAP_OPTS, value: -Xmx256m}
        - {name: KAFKA_JVM_PERFORMANCE_OPTS, value: "-XX:+UseSerialGC -XX:TieredStopAtLevel=1"}
        readinessProbe: {tcpSocket: {port: 9092}, periodSeconds: 3}
        resources: {requests: {cpu: 300m, memory: 512Mi}, limits: {memory: 768Mi}}
        volumeMounts: [{name: data, mountPath: /var/lib/kafka/data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
