# One team in three environments. Apply it as an administrator, then add people: docs/guides/permissions.md.
#
#               queue                          quota      the group "shop" can
# development   shares idle capacity           20 pods    edit everything
# staging       twice development's weight     20 pods    edit everything
# production    first, with 4 CPUs guaranteed  100 pods   only view; the "deployer" ServiceAccount edits
---
apiVersion: controlplane.dev/v1
kind: Queue
metadata: {name: shop-development}
spec:
  weight: 1
  limit: {cpu: 8, memory: 16Gi}
---
apiVersion: v1
kind: Namespace
metadata:
  name: shop-development
  labels:
    controlplane.dev/queue: shop-development
    pod-security.kubernetes.io/enforce: baseline
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: team, namespace: shop-development}
spec:
  hard: {pods: 20, requests.cpu: 16, requests.memory: 32Gi, services.nodeports: 0}
---
# Default requests, so that every pod counts for the queue and the quota.
apiVersion: v1
kind: LimitRange
metadata: {name: team, namespace: shop-development}
spec:
  limits:
  - type: Container
    defaultRequest: {cpu: 100m, memory: 128Mi}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: team, namespace: shop-development}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
subjects:
- {apiGroup: rbac.authorization.k8s.io, kind: Group, name: shop}
---
apiVersion: controlplane.dev/v1
kind: Queue
metadata: {name: shop-staging}
spec:
  weight: 2
  limit: {cpu: 8, memory: 16Gi}
---
apiVersion: v1
kind: Namespace
metadata:
  name: shop-staging
  labels:
    controlplane.dev/queue: shop-staging
    pod-security.kubernetes.io/enforce: baseline
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: team, namespace: shop-staging}
spec:
  hard: {pods: 20, requests.cpu: 16, requests.memory: 32Gi, services.nodeports: 0}
---
# Default requests, so that every pod counts for the queue and the quota.
apiVersion: v1
kind: LimitRange
metadata: {name: team, namespace: shop-staging}
spec:
  limits:
  - type: Container
    defaultRequest: {cpu: 100m, memory: 128Mi}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: team, namespace: shop-staging}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
subjects:
- {apiGroup: rbac.authorization.k8s.io, kind: Group, name: shop}
---
apiVersion: controlplane.dev/v1
kind: Queue
metadata: {name: shop-production}
spec:
  tier: production
  guarantee: {cpu: 4, memory: 8Gi}
---
apiVersion: v1
kind: Namespace
metadata:
  name: shop-production
  labels:
    controlplane.dev/queue: shop-production
    pod-security.kubernetes.io/enforce: baseline
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: team, namespace: shop-production}
spec:
  hard: {pods: 100, requests.cpu: 64, requests.memory: 128Gi, services.nodeports: 0}
---
# Default requests, so that every pod counts for the queue and the quota.
apiVersion: v1
kind: LimitRange
metadata: {name: team, namespace: shop-production}
spec:
  limits:
  - type: Container
    defaultRequest: {cpu: 100m, memory: 128Mi}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: team, namespace: shop-production}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
subjects:
- {apiGroup: rbac.authorization.k8s.io, kind: Group, name: shop}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: deployer, namespace: shop-production}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: deployer, namespace: shop-production}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
subjects:
- {kind: ServiceAccount, name: deployer, namespace: shop-production}
