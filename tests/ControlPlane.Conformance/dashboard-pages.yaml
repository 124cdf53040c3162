# The objects of DashboardPageTests, which replaces the capitalized word in each free-text field with HTML.
apiVersion: v1
kind: Namespace
metadata: {name: shop, labels: {controlplane.dev/queue: production}, annotations: {note: 'MARKUP'}}
---
apiVersion: controlplane.dev/v1
kind: Framework
metadata: {name: render, namespace: shop}
spec: {resources: {cpu: 10000}, reviveToken: 'MARKUP'}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: gadgets.example.dev}
spec:
  group: example.dev
  scope: Namespaced
  names: {plural: gadgets, kind: Gadget}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
    additionalPrinterColumns: [{name: 'columnMARKUP', type: string, jsonPath: .spec.color}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: 'gadgetsMARKUP', labels: {rbac.authorization.k8s.io/aggregate-to-view: "true"}}
rules: [{apiGroups: [example.dev], resources: [gadgets], verbs: [get, list, watch]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: reader, namespace: shop}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
subjects: [{kind: User, name: reader}, {kind: Group, name: 'MARKUP'}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: shop}
data: {KEY: 'valueMARKUP'}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: classified, namespace: default}
---
apiVersion: v1
kind: Secret
metadata: {name: token, namespace: shop}
type: 'MARKUP'
data: {password: aHVudGVyMg==}
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: shop}
spec: {selector: {app: web}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop, annotations: {note: 'MARKUP'}}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - name: c
        image: 'imageMARKUP'
        command: [sh, -c, 'echo "$0"; sleep 1000', 'log MARKUP']
        envFrom: [{configMapRef: {name: settings}}]
        resources: {requests: {cpu: 10m, memory: 16Mi}, limits: {memory: 64Mi}}
---
# Once the definition is established:
apiVersion: example.dev/v1
kind: Gadget
metadata: {name: toy, namespace: shop}
spec: {color: 'colorMARKUP', 'keyMARKUP': [{a: 1}]}
status:
  phase: 'MARKUP'
  conditions: [{type: Ready, status: "False", reason: 'MARKUP', message: 'messageMARKUP'}, {type: 'MARKUP', status: 'MARKUP'}]
---
apiVersion: v1
kind: Event
metadata: {name: toy.1, namespace: shop}
involvedObject: {apiVersion: example.dev/v1, kind: Gadget, name: toy, namespace: shop}
type: Warning
reason: 'MARKUP'
message: 'eventMARKUP'
---
apiVersion: v1
kind: Pod
metadata: {name: single, namespace: shop}
spec: {containers: [{name: c, image: 'imageMARKUP', command: [sleep, "1000"], resources: {requests: {cpu: 10m}}}]}
---
apiVersion: v1
kind: Pod
metadata: {name: broken, namespace: shop}
spec: {restartPolicy: Never, containers: [{name: c, image: i, command: [sh, -c, 'echo "$0"; exit 1', 'MARKUP']}]}
---
apiVersion: v1
kind: Pod
metadata: {name: huge, namespace: shop}
spec: {containers: [{name: c, image: i, command: [sleep, "1"], resources: {requests: {cpu: "4000"}}}]}
