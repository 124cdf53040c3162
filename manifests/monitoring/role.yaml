# What prometheus.yml needs: discovering servers and nodes, and reading their metrics.
{apiVersion: v1, kind: Namespace, metadata: {name: monitoring}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: prometheus, namespace: monitoring}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: controlplane-monitoring}
rules:
- {apiGroups: [""], resources: [nodes], verbs: [list, watch]}
- {apiGroups: [""], resources: [nodes/metrics], verbs: [get]}
- {nonResourceURLs: [/metrics], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: controlplane-monitoring}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: controlplane-monitoring}
subjects: [{kind: ServiceAccount, name: prometheus, namespace: monitoring}]
---
# The servers are the endpoints of default/kubernetes. Prometheus watches all three kinds, but only under that name.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: controlplane-monitoring, namespace: default}
rules:
- {apiGroups: [""], resources: [endpoints, services, pods], resourceNames: [kubernetes], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: controlplane-monitoring, namespace: default}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: controlplane-monitoring}
subjects: [{kind: ServiceAccount, name: prometheus, namespace: monitoring}]
