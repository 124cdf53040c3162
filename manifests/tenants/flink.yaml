# Flink's queue and permissions. The client and the JobManager use the same ServiceAccount.
apiVersion: controlplane.dev/v1
kind: Queue
metadata: {name: flink}
spec: {weight: 1}
---
apiVersion: v1
kind: Namespace
metadata:
  name: flink
  labels: {controlplane.dev/queue: flink}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: flink, namespace: flink}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: flink, namespace: flink}
rules:
- {apiGroups: [""], resources: [pods], verbs: [create, list, watch, delete]}
- {apiGroups: [""], resources: [configmaps], verbs: [create]}
- {apiGroups: [""], resources: [services], verbs: [create, get]}
- {apiGroups: [apps], resources: [deployments], verbs: [create, get, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: flink, namespace: flink}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: flink}
subjects: [{kind: ServiceAccount, name: flink, namespace: flink}]
