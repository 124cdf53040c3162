# The ServiceAccount "greeter" may read one ConfigMap, and the group "support" may list nodes.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: greeting-reader
rules:
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [greeting]
  verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: greeting-reader
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: greeting-reader}
subjects:
- {kind: ServiceAccount, name: greeter}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: node-viewer
rules:
- apiGroups: [""]
  resources: [nodes]
  verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: node-viewer
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: node-viewer}
subjects:
- {apiGroup: rbac.authorization.k8s.io, kind: Group, name: support}
