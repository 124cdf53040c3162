# Valid objects with many fields set. The differential tests break, empty and change each field in turn.
apiVersion: v1
kind: Pod
metadata: {name: containers, labels: {app: a}, annotations: {note: text}}
spec:
  automountServiceAccountToken: false
  initContainers:
  - {name: side, image: "app:1", restartPolicy: Always}
  containers:
  - name: main
    image: "app:1"
    command: [run]
    ports: [{name: web, containerPort: 80, hostPort: 8080, protocol: TCP}]
    env:
    - {name: A, value: a}
    - {name: B, valueFrom: {fieldRef: {apiVersion: v1, fieldPath: "metadata.labels['app']"}}}
    - {name: C, valueFrom: {resourceFieldRef: {resource: limits.cpu, divisor: 1m}}}
    - {name: D, valueFrom: {secretKeyRef: {name: s, key: k}}}
    envFrom: [{prefix: P_, configMapRef: {name: c}}]
    resources: {requests: {cpu: 100m, memory: 64Mi}, limits: {cpu: "4", memory: 1Gi, example.com/gpu: "1"}}
    resizePolicy: [{resourceName: cpu, restartPolicy: NotRequired}]
    livenessProbe: {httpGet: {port: web, path: /, httpHeaders: [{name: Accept, value: text}]}, periodSeconds: 5}
    readinessProbe: {grpc: {port: 81}}
    startupProbe: {exec: {command: [test]}, terminationGracePeriodSeconds: 5}
    lifecycle: {preStop: {sleep: {seconds: 5}}}
    securityContext:
      runAsUser: 1000
      capabilities: {drop: [ALL]}
      seccompProfile: {type: Localhost, localhostProfile: a.json}
  securityContext:
    fsGroup: 2000
    supplementalGroups: [3000]
    sysctls: [{name: kernel.shm_rmid_forced, value: "1"}]
  dnsPolicy: None
  dnsConfig: {nameservers: [192.0.2.1], searches: [a.test], options: [{name: ndots, value: "2"}]}
  hostAliases: [{ip: 192.0.2.2, hostnames: [db]}]
  hostname: one
  activeDeadlineSeconds: 600
  terminationGracePeriodSeconds: 10
---
apiVersion: v1
kind: Pod
metadata: {name: placement}
spec:
  automountServiceAccountToken: false
  containers: [{name: main, image: "app:1", resources: {requests: {cpu: "1"}}}]
  resources: {limits: {cpu: "2", memory: 1Gi}}
  nodeSelector: {disk: ssd}
  schedulingGates: [{name: example.com/quota}]
  readinessGates: [{conditionType: example.com/ready}]
  tolerations: [{key: k, operator: Equal, value: v, effect: NoExecute, tolerationSeconds: 5}]
  topologySpreadConstraints:
  - {maxSkew: 1, minDomains: 2, topologyKey: zone, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {a: b}}}
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms:
        - matchExpressions: [{key: cores, operator: Gt, values: ["4"]}]
          matchFields: [{key: metadata.name, operator: In, values: [node-1]}]
      preferredDuringSchedulingIgnoredDuringExecution:
      - {weight: 5, preference: {matchExpressions: [{key: zone, operator: In, values: [a]}]}}
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        namespaces: [other]
        labelSelector: {matchExpressions: [{key: db, operator: Exists}]}
        namespaceSelector: {matchExpressions: [{key: team, operator: NotIn, values: [b]}]}
---
apiVersion: v1
kind: Pod
metadata: {name: volumes}
spec:
  automountServiceAccountToken: false
  hostNetwork: true
  containers:
  - name: main
    image: app
    ports: [{containerPort: 80}]
    volumeMounts: [{name: config, mountPath: /config, subPath: a, readOnly: true, mountPropagation: None}]
    volumeDevices: [{name: scratch, devicePath: /dev/scratch}]
  volumes:
  - {name: config, configMap: {name: c, defaultMode: 256, items: [{key: k, path: p, mode: 256}]}}
  - {name: host, hostPath: {path: /data, type: Directory}}
  - {name: memory, emptyDir: {medium: Memory, sizeLimit: 1Gi}}
  - {name: share, nfs: {server: files, path: /share}}
  - name: all
    projected:
      sources:
      - secret: {name: s}
      - serviceAccountToken: {path: token, expirationSeconds: 600}
      - downwardAPI: {items: [{path: labels, fieldRef: {fieldPath: metadata.labels}}]}
  - name: scratch
    ephemeral:
      volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 0
  minReadySeconds: 5
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 25%}}
  selector: {matchExpressions: [{key: app, operator: Exists}]}
  template:
    metadata: {labels: {app: a}}
    spec: {hostNetwork: true, containers: [{name: main, image: "app:1", ports: [{containerPort: 80}]}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 0
  serviceName: db
  updateStrategy: {type: RollingUpdate}
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec: {containers: [{name: main, image: "app:1", volumeMounts: [{name: data, mountPath: /data}]}]}
  volumeClaimTemplates:
  - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: logs}
spec:
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 1}}
  selector: {matchLabels: {app: logs}}
  template: {metadata: {labels: {app: logs}}, spec: {containers: [{name: main, image: "app:1"}]}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: indexed, labels: {app: a}}
spec:
  suspend: true
  completionMode: Indexed
  completions: 4
  backoffLimitPerIndex: 1
  successPolicy: {rules: [{succeededIndexes: 0-1, succeededCount: 1}]}
  podFailurePolicy:
    rules:
    - {action: FailJob, onExitCodes: {containerName: main, operator: In, values: [3]}}
    - {action: Ignore, onPodConditions: [{type: DisruptionTarget}]}
  template: {metadata: {labels: {app: a}}, spec: {restartPolicy: Never, containers: [{name: main, image: "app:1"}]}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: yearly}
spec:
  schedule: 0 0 1 1 *
  timeZone: Etc/UTC
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: "app:1"}]}}}}
---
apiVersion: v1
kind: Service
metadata: {name: balanced}
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  loadBalancerClass: example.com/lb
  loadBalancerSourceRanges: [192.0.2.0/24]
  externalIPs: [192.0.2.9]
  sessionAffinity: ClientIP
  sessionAffinityConfig: {clientIP: {timeoutSeconds: 60}}
  selector: {app: a}
  ports: [{name: web, port: 80, targetPort: web, appProtocol: http}, {name: dns, port: 53, protocol: UDP}]
---
{apiVersion: v1, kind: Service, metadata: {name: headless}, spec: {clusterIP: None}}
---
{apiVersion: v1, kind: Service, metadata: {name: alias}, spec: {type: ExternalName, externalName: db.example.com}}
---
apiVersion: v1
kind: Endpoints
metadata: {name: external}
subsets: [{addresses: [{ip: 192.0.2.1, hostname: db, nodeName: node-1}], ports: [{name: db, port: 5432}]}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: external}
addressType: IPv4
endpoints: [{addresses: [192.0.2.1], hostname: db, hints: {forZones: [{name: a}]}}]
ports: [{name: db, port: 5432}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec: {maxUnavailable: 1, selector: {matchExpressions: [{key: app, operator: In, values: [a]}]}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: web}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: absent}
  maxReplicas: 5
  metrics:
  - {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}
  - {type: External, external: {metric: {name: depth}, target: {type: Value, value: "5"}}}
  behavior: {scaleDown: {policies: [{type: Pods, value: 1, periodSeconds: 60}]}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: disks
  resources: {requests: {storage: 1Gi}}
  selector: {matchLabels: {tier: fast}}
  dataSource: {kind: PersistentVolumeClaim, name: origin}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: data}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  csi: {driver: disk.example.com, volumeHandle: h, nodePublishSecretRef: {name: s, namespace: storage}}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: disks}
provisioner: disk.example.com
allowedTopologies: [{matchLabelExpressions: [{key: zone, values: [a]}]}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web}
spec:
  tls: [{hosts: [a.test], secretName: tls}]
  rules:
  - {host: a.test, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {name: web}}}}]}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: web}
spec:
  podSelector: {matchLabels: {app: a}}
  ingress: [{ports: [{port: 80, endPort: 90}], from: [{ipBlock: {cidr: 10.0.0.0/8, except: [10.1.0.0/16]}}]}]
---
apiVersion: events.k8s.io/v1
kind: Event
metadata: {name: started}
regarding: {kind: Pod, name: a, namespace: differential}
reason: Started
action: Start
type: Normal
note: started
reportingController: example.com/controller
reportingInstance: one
eventTime: "2030-01-01T00:00:00.000000Z"
---
apiVersion: v1
kind: Event
metadata: {name: "system:node.17a"}
involvedObject: {kind: Pod, name: a, namespace: differential}
reason: Started
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: fixed}, immutable: true, data: {a: b}}
---
{apiVersion: v1, kind: Secret, metadata: {name: tls}, type: kubernetes.io/tls, stringData: {tls.crt: a, tls.key: b}}
---
{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: lock}, spec: {leaseDurationSeconds: 15}}
---
{apiVersion: v1, kind: Node, metadata: {name: node-1}, spec: {taints: [{key: k, value: v, effect: NoSchedule}]}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: other}}
---
{apiVersion: v1, kind: LimitRange, metadata: {name: bounds}, spec: {limits: [{type: Container, max: {cpu: "4"}}]}}
---
{apiVersion: v1, kind: ResourceQuota, metadata: {name: quota}, spec: {hard: {pods: "10"}, scopes: [BestEffort]}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: "a:reader"}
rules: [{apiGroups: [apps], resources: [deployments], resourceNames: [a], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: "a:reader"}
rules:
- {apiGroups: [apps], resources: [deployments/scale], verbs: [get]}
- {nonResourceURLs: [/metrics], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: "a:aggregated"}
aggregationRule: {clusterRoleSelectors: [{matchLabels: {aggregate: a}}]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: "a:reader"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: "a:reader"}
subjects: [{kind: User, apiGroup: rbac.authorization.k8s.io, name: a}, {kind: ServiceAccount, name: a, namespace: a}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "a:reader"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "a:reader"}
subjects: [{kind: Group, apiGroup: rbac.authorization.k8s.io, name: a}, {kind: ServiceAccount, name: a, namespace: a}]
---
apiVersion: certificates.k8s.io/v1
kind: CertificateSigningRequest
metadata: {name: ann}
spec:
  signerName: example.com/signer
  usages: [client auth]
  expirationSeconds: 3600
  request: "LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlIVk1INENBUUF3SERFTU1Bb0dBMVVFQ2d3RFpHVjJNUXd3Q2dZ\
    RFZRUUREQU5oYm00d1dUQVRCZ2NxaGtqTwpQUUlCQmdncWhrak9QUU1CQndOQ0FBUzJMcnR4OTQvV1R3ODAxby81TDhVZ2pFb2Zh\
    d0V2UUNjUUM4UzJ0YWg5CktCdFpxU0dUVmtiek5FbG5Xd04xUXB0NmsyUFFlanJuMHZ0OWUyVnlvUUVsb0FBd0NnWUlLb1pJemow\
    RUF3SUQKUndBd1JBSWdNR1Q3NnhrdCtmZ3NvL0FmTHN1N1M4eEMvS3J2ckxSNjIvYlhZdEIwQUxRQ0lBKzRIcU1KUko1SgppdlpB\
    MWY0VmZ4dkllSnQ5WGJoS0JPZzdCa0RTZG9yNgotLS0tLUVORCBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0K"
---
# The webhooks and policies match no other seed.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: hooks}
webhooks:
- name: mutate.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  reinvocationPolicy: IfNeeded
  timeoutSeconds: 5
  clientConfig: {service: {namespace: a, name: b, path: /mutate, port: 8443}}
  matchConditions: [{name: named, expression: "request.name != 'a'"}]
  rules: [{apiGroups: [example.com], apiVersions: [v1], operations: [CREATE], resources: [widgets], scope: Namespaced}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: hooks}
webhooks:
- name: validate.example.com
  admissionReviewVersions: [v1, v1beta1]
  sideEffects: NoneOnDryRun
  failurePolicy: Ignore
  matchPolicy: Exact
  clientConfig: {url: "https://127.0.0.1/validate"}
  namespaceSelector: {matchLabels: {a: b}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: policy}
spec:
  paramKind: {apiVersion: v1, kind: ConfigMap}
  matchConstraints:
    resourceRules:
    - {apiGroups: [example.com], apiVersions: [v1], operations: [UPDATE], resources: ["*"], resourceNames: [a]}
  variables: [{name: size, expression: object.spec.size}]
  validations:
  - {expression: variables.size < int(params.data.max), message: large, messageExpression: "'a'", reason: Forbidden}
  auditAnnotations: [{key: size, valueExpression: "'a'"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: policy}
spec:
  policyName: policy
  validationActions: [Deny]
  paramRef: {name: limits, namespace: a, parameterNotFoundAction: Allow}
  matchResources: {objectSelector: {matchLabels: {a: b}}}
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1.reports.example.com}
spec:
  group: reports.example.com
  version: v1
  groupPriorityMinimum: 1000
  versionPriority: 15
  insecureSkipTLSVerify: true
  service: {namespace: a, name: b, port: 8443}
