# Spark's queue, permissions and settings. spark-submit and the driver use the same ServiceAccount.
apiVersion: controlplane.dev/v1
kind: Queue
metadata: {name: spark}
spec: {weight: 1}
---
apiVersion: v1
kind: Namespace
metadata:
  name: spark
  labels: {controlplane.dev/queue: spark}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: spark, namespace: spark}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: spark, namespace: spark}
rules:
- {apiGroups: [""], resources: [pods], verbs: [create, get, list, watch, patch, delete, deletecollection]}
- {apiGroups: [""], resources: [configmaps, services], verbs: [create, patch, deletecollection]}
- {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list, deletecollection]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: spark, namespace: spark}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: spark}
subjects: [{kind: ServiceAccount, name: spark, namespace: spark}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: spark-defaults, namespace: spark}
data:
  spark-defaults.conf: |
    spark.master k8s://https://kubernetes.default.svc
    spark.kubernetes.namespace spark
    spark.kubernetes.container.image spark:local
    spark.kubernetes.authenticate.driver.serviceAccountName spark
    spark.ui.enabled false

    # Start only when all executors have registered, so that each gets tasks.
    spark.executor.instances 2
    spark.scheduler.minRegisteredResourcesRatio 1
    spark.scheduler.maxRegisteredResourcesWaitingTime 10m

    # For small and busy nodes.
    spark.driver.memory 512m
    spark.executor.memory 512m
    spark.kubernetes.driver.request.cores 50m
    spark.kubernetes.executor.request.cores 200m
    spark.kubernetes.driver.connectionTimeout 120000
    spark.kubernetes.driver.requestTimeout 120000
    spark.kubernetes.submission.connectionTimeout 120000
    spark.kubernetes.submission.requestTimeout 120000
