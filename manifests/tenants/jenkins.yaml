# A queue, and the permissions for the API calls of Jenkins's Kubernetes plug-in. It does not install Jenkins.
apiVersion: controlplane.dev/v1
kind: Queue
metadata: {name: jenkins}
spec: {weight: 1}
---
apiVersion: v1
kind: Namespace
metadata:
  name: jenkins
  labels: {controlplane.dev/queue: jenkins}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: jenkins, namespace: jenkins}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: jenkins, namespace: jenkins}
rules:
- {apiGroups: [""], resources: [pods], verbs: [create, get, list, watch, patch, delete]}
- {apiGroups: [""], resources: [pods/exec], verbs: [create, get]}
- {apiGroups: [""], resources: [pods/log], verbs: [get]}
- {apiGroups: [""], resources: [events], verbs: [list]}
- {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: jenkins, namespace: jenkins}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: jenkins}
subjects: [{kind: ServiceAccount, name: jenkins, namespace: jenkins}]
