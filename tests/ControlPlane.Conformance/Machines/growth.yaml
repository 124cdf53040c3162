# The input of LargestObjectTests. It grows each list and map that the schema of a seed has.
# Two ready pods have the label app=web. A kind has one seed for each option that multiplies the cost of its lists.
seeds:
- {apiVersion: v1, kind: ConfigMap, metadata: {name: plain}}
- {apiVersion: v1, kind: Secret, metadata: {name: plain}}
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: plain}}
- {apiVersion: v1, kind: Event, metadata: {name: plain}, involvedObject: {kind: Pod, name: a, namespace: red}}
- {apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: plain}}
- apiVersion: v1
  kind: Service
  metadata: {name: sticky}
  spec: {selector: {app: web}, sessionAffinity: ClientIP, ports: &ports [{name: http, port: 1, targetPort: 80}]}
- {apiVersion: v1, kind: Service, metadata: {name: headless}, spec: {selector: {app: web}, clusterIP: None}}
- {apiVersion: v1, kind: Service, metadata: {name: nodes}, spec: {selector: {app: web}, type: NodePort, ports: *ports}}
- apiVersion: v1
  kind: Service
  metadata: {name: balanced}
  spec: {selector: {app: web}, type: LoadBalancer, allocateLoadBalancerNodePorts: false, ports: *ports}
- apiVersion: networking.k8s.io/v1
  kind: Ingress
  metadata: {name: plain}
  spec:
    rules:
    - host: $name.test
      http: {paths: [{path: /, pathType: Prefix, backend: &backend {service: {name: grown, port: {number: 1}}}}]}
- apiVersion: networking.k8s.io/v1
  kind: NetworkPolicy
  metadata: {name: both}
  spec: {podSelector: {}, policyTypes: [Ingress, Egress]}
- {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: plain}, spec: {minAvailable: 1, selector: {}}}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: plain}
  spec: &claim {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
- apiVersion: v1
  kind: Pod
  metadata: {name: plain}
  spec: &pod {containers: [{name: main, image: tools}], enableServiceLinks: false}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: plain}
  spec: &workload
    selector: {matchLabels: {set: $name}}
    template: &template {metadata: {labels: {set: $name}}, spec: *pod}
- {apiVersion: apps/v1, kind: ReplicaSet, metadata: {name: plain}, spec: *workload}
- {apiVersion: apps/v1, kind: DaemonSet, metadata: {name: plain}, spec: *workload}
- {apiVersion: apps/v1, kind: StatefulSet, metadata: {name: plain}, spec: *workload}
- {apiVersion: v1, kind: ReplicationController, metadata: {name: plain}, spec: {selector: {set: $name}, template: *template}}
- apiVersion: batch/v1
  kind: Job
  metadata: {name: indexed}
  spec:
    manualSelector: true
    selector: {matchLabels: {set: $name}}
    completionMode: Indexed
    completions: 100
    template: &once {metadata: {labels: {set: $name}}, spec: {containers: [{name: main, image: tools}], restartPolicy: Never}}
- apiVersion: batch/v1
  kind: CronJob
  metadata: {name: plain}
  spec: {schedule: "0 0 1 1 *", jobTemplate: {spec: {completionMode: Indexed, completions: 100, template: *once}}}
- apiVersion: autoscaling/v2
  kind: HorizontalPodAutoscaler
  metadata: {name: plain}
  spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: absent}, maxReplicas: 2}
- apiVersion: controlplane.dev/v1
  kind: Workflow
  metadata: {name: plain}
  spec: &steps
    parameters: {day: today}
    steps:
    - name: first
      job: &step {completionMode: Indexed, completions: 1, template: {spec: {containers: [{name: main, image: tools}]}}}
- {apiVersion: controlplane.dev/v1, kind: WorkflowRun, metadata: {name: plain}, spec: *steps}
- {apiVersion: controlplane.dev/v1, kind: VolumeBackup, metadata: {name: plain}, spec: {claim: absent}}
- {apiVersion: controlplane.dev/v1, kind: VolumeRestore, metadata: {name: plain}, spec: {claim: absent, backup: absent}}
- {apiVersion: controlplane.dev/v1, kind: DatabaseServer, metadata: {name: plain}, spec: {engine: postgres, version: 17, cpu: 1k}}
- {apiVersion: controlplane.dev/v1, kind: App, metadata: {name: plain}, spec: {image: absent}}
- {apiVersion: controlplane.dev/v1, kind: Framework, metadata: {name: plain}, spec: {tasks: 1, resources: {cpu: 1m}}}
- {apiVersion: scheduling.k8s.io/v1beta1, kind: PodGroup, metadata: {name: plain}, spec: {schedulingPolicy: {gang: {minCount: 2}}}}
- apiVersion: scheduling.k8s.io/v1beta1
  kind: CompositePodGroup
  metadata: {name: plain}
  spec: {schedulingPolicy: {gang: {minGroupCount: 2}}}
- apiVersion: scheduling.k8s.io/v1beta1
  kind: Workload
  metadata: {name: plain}
  spec: {podGroupTemplates: [{name: first, schedulingPolicy: {gang: {minCount: 2}}}]}
- {apiVersion: scheduling.k8s.io/v1beta1, kind: Workload, metadata: {name: composite}, spec: {}}
- {apiVersion: resource.k8s.io/v1, kind: ResourceClaim, metadata: {name: plain}, spec: {}}
- {apiVersion: resource.k8s.io/v1, kind: ResourceClaimTemplate, metadata: {name: plain}, spec: {spec: {}}}

# Valid values of a type, or of a field or its elements, where the required fields of the schema are not enough.
# $i is the element's index, $n a port number, and $ip an address.
samples:
  ObjectMeta.finalizers: a.test/x$i
  OwnerReference: {apiVersion: v1, kind: Pod, name: x$i, uid: x$i}
  DatabaseClient: {podSelector: {}}
  LabelSelectorRequirement: {key: x$i, operator: NotIn, values: [a]}
  NodeSelectorRequirement: {key: x$i, operator: NotIn, values: [a]}
  ServicePort: {name: p$i, port: $n, targetPort: 80}
  ServiceSpec.externalIPs: $ip
  ServiceSpec.loadBalancerSourceRanges: $ip/32
  IngressRule: {host: x$i.test, http: {paths: [{path: /, pathType: Prefix, backend: *backend}]}}
  HTTPIngressPath: {path: /x$i, pathType: Prefix, backend: *backend}
  IngressTLS: {secretName: x$i}
  NetworkPolicyIngressRule: {from: [{podSelector: {}}]}
  NetworkPolicyEgressRule: {to: [{podSelector: {}}]}
  NetworkPolicyPeer: {podSelector: {}}
  NetworkPolicyPort: {port: $n}
  IPBlock: {cidr: 100.64.0.0/10}
  IPBlock.except: $ip/32
  Container: {name: x$i, image: absent, imagePullPolicy: Never}
  PersistentVolumeClaim: {metadata: {name: x$i}, spec: *claim}
  PersistentVolumeClaimSpec: *claim
  PersistentVolumeClaimSpec.accessModes: ReadWriteOnce
  PersistentVolumeClaimTemplate: {spec: *claim}
  ObjectMeta.annotations: {x$i: ""}
  ObjectMeta.labels: {x$i: ""}
  LabelSelector.matchLabels: {x$i: ""}
  ServiceSpec.selector: {x$i: ""}
  Secret.stringData: {x$i: ""}
  EnvFromSource: {configMapRef: {name: x$i, optional: true}}
  Container.volumeMounts: {name: x$i, mountPath: /x$i}
  Container.volumeDevices: {name: x$i, devicePath: /x$i}
  ContainerRestartRule: {action: Restart, exitCodes: {operator: In, values: [1]}}
  Capabilities.add: CHOWN
  Probe: {}
  HTTPGetAction: {port: 80}
  HTTPHeader: {name: x$i, value: a}
  HostAlias: {ip: $ip}
  PodDNSConfig.nameservers: $ip
  PodDNSConfigOption: {name: x$i}
  PodResourceClaim: {name: x$i, resourceClaimName: a}
  PodSpec.imagePullSecrets: {name: x$i}
  Toleration: {key: x$i, operator: Exists}
  TopologySpreadConstraint: {maxSkew: 1, topologyKey: x$i, whenUnsatisfiable: ScheduleAnyway, labelSelector: {}}
  PodAffinityTerm: {topologyKey: x$i, labelSelector: {}}
  WeightedPodAffinityTerm: {weight: 1, podAffinityTerm: {topologyKey: x$i, labelSelector: {}}}
  PreferredSchedulingTerm: {weight: 1, preference: {matchExpressions: [{key: x$i, operator: NotIn, values: [a]}]}}
  NodeSelectorTerm: {matchExpressions: [{key: x$i, operator: DoesNotExist}]}
  NodeSelectorTerm.matchFields: {key: metadata.name, operator: NotIn, values: [x$i]}
  ConfigMapVolumeSource: {name: absent, optional: true}
  ConfigMapProjection: {name: absent, optional: true}
  SecretVolumeSource: {secretName: absent, optional: true}
  SecretProjection: {name: absent, optional: true}
  DownwardAPIVolumeFile: {path: x$i, fieldRef: {fieldPath: metadata.name}}
  ProjectedVolumeSource.sources: {}
  ClusterTrustBundleProjection: {signerName: a.test/b, path: a, labelSelector: {}}
  FCVolumeSource: {lun: 0}
  ISCSIVolumeSource: {targetPortal: a.test, iqn: "iqn.2001-04.test.a:b", lun: 0}
  PodFailurePolicyOnPodConditionsPattern: {type: x$i, status: "True"}
  PodFailurePolicy.rules: {action: Ignore, onExitCodes: {operator: In, values: [1]}}
  SuccessPolicyRule: {succeededCount: 1}
  HPAScalingPolicy: {type: Pods, value: 1, periodSeconds: 60}
  MetricSpec: {type: External, external: {metric: {name: x$i}, target: {type: AverageValue, averageValue: "1"}}}
  WorkflowStep: {name: x$i, job: *step}
  WorkflowStep.inputs: {name: x$i, parameter: day}
  PodGroupTemplate: {name: x$i, schedulingPolicy: {gang: {minCount: 2}}}
  CompositePodGroupTemplate:
    name: c$i
    schedulingPolicy: {basic: {}}
    podGroupTemplates: [{name: g$i, schedulingPolicy: {basic: {}}}]
  DeviceRequest: {name: x$i, exactly: {deviceClassName: a}}
  DeviceSelector: {cel: {expression: "true"}}
  DeviceToleration: {key: x$i, operator: Exists}
  DeviceConstraint: {matchAttribute: a.test/x$i}
  DeviceClaimConfiguration: {opaque: {driver: a.test, parameters: {a: b}}}

# The object that has a field, where the sample of its type has an alternative to that field.
parents:
  NetworkPolicyPeer.ipBlock: {}
  NetworkPolicyEgressRule.to: {}
  PodFailurePolicyRule.onPodConditions: {action: Ignore}
  PodFailurePolicy.rules: {}
  DeviceRequest.firstAvailable: {name: a}
  CompositePodGroupTemplate.compositePodGroupTemplates: {name: top, schedulingPolicy: {basic: {}}}

# The list or map that the elements of a field refer to, with its sample. It grows too.
references:
  ResourceRequirements.requests: {limits: {a.test/x$i: "1"}}
  ResourceRequirements.claims: {resourceClaims: {name: x$i, resourceClaimName: a}}
  Container.volumeMounts: {volumes: {name: x$i}}
  Container.volumeDevices: {volumes: {name: x$i, persistentVolumeClaim: {claimName: x$i}}}
  WorkflowStep.after: {steps: {name: x$i, job: *step}}
  DeviceConstraint.requests: {requests: &request {name: x$i, exactly: {deviceClassName: a}}}
  DeviceClaimConfiguration.requests: {requests: *request}

# The fields that cannot grow, in any seed or in one, with the reason.
# What they contain is not grown either.
fixed:
  ObjectMeta.managedFields: the server writes it
  AppSpec.request: its size is limited as a whole
  ServiceSpec.clusterIPs: one address
  ServiceSpec.ipFamilies: IPv4 only
  PodSpec.ephemeralContainers: not on create
  NetworkPolicySpec.policyTypes: two values
  Container.resizePolicy: two values
  PodSecurityContext.sysctls: the baseline level allows only a few
  PodGroupSchedulingConstraints.topology: one key
  Service/sticky ServiceSpec.loadBalancerSourceRanges: only for a LoadBalancer
  Service/headless ServiceSpec.loadBalancerSourceRanges: only for a LoadBalancer
  Service/nodes ServiceSpec.loadBalancerSourceRanges: only for a LoadBalancer
  CronJob/plain JobSpec.selector: generated
  Workflow/plain JobSpec.selector: generated
  WorkflowRun/plain JobSpec.selector: generated
  Workload/plain WorkloadSpec.compositePodGroupTemplates: excludes podGroupTemplates
  Workload/composite WorkloadSpec.podGroupTemplates: excludes compositePodGroupTemplates
  Service/nodes ServiceSpec.selector: the grown ports leave no node port for it

# Sizes just above a limit that the error does not state. The search starts there, and fails if they are accepted.
rejected:
  ConfigMap/plain ObjectMeta.annotations: 51190
  ReplicationController/plain ReplicationControllerSpec.selector: 33432
  Workflow/plain WorkflowSpec.parameters: 2074
  WorkflowRun/plain WorkflowRunSpec.parameters: 2074

# The input of CombinedGrowthTests, which grows all lists and maps of a seed at once, and the strings that are $s.
#   except: fields that stay as they are, in addition to `blocking`     only: the fields of a pod's spec that grow
#   status: a patch that makes a slot due     until: pairs of a path and a pattern that show that the object is expanded
#   label: the name of the test, if a kind has several
blocking: [ObjectMeta.ownerReferences, ObjectMeta.finalizers, WorkflowStep.after]
combined:
- seed:
    apiVersion: v1
    kind: Pod
    metadata: &long {name: plain, annotations: {long: $s}}
    spec: &heavy
      containers: &containers [{name: main, image: tools, env: [{name: A, value: $s}, {name: B, value: $s}]}]
      enableServiceLinks: false
      terminationGracePeriodSeconds: 0
  until: [/api/v1/namespaces/red/pods/$name, PodScheduled]
- seed:
    apiVersion: apps/v1
    kind: Deployment
    metadata: *long
    spec: &many
      replicas: 5000
      selector: &selector {matchLabels: {set: $name}}
      template: &large {metadata: {labels: {set: $name}, annotations: {long: $s}}, spec: *heavy}
  until: &rejection [&failures "/api/v1/namespaces/red/events?fieldSelector=reason=FailedCreate", &full "used: pods=10"]
# Its pods can be scheduled, so the agent runs them.
- seed: {apiVersion: apps/v1, kind: ReplicaSet, metadata: *long, spec: *many}
  only: [containers, volumes, hostAliases, dnsConfig, tolerations, readinessGates, imagePullSecrets]
  except: [Container.resources, Container.lifecycle, Container.volumeDevices, Volume.cephfs, Volume.csi, Volume.ephemeral,
    Volume.fc, Volume.flexVolume, Volume.iscsi, Volume.rbd]
  until: ["/api/v1/namespaces/red/pods?labelSelector=set=$name&limit=1", containerStatuses, *failures, *full]
- seed: &stateful
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: *long
    spec: {replicas: 5000, podManagementPolicy: Parallel, selector: *selector, template: *large}
  except: [StatefulSetSpec.volumeClaimTemplates]
  until: *rejection
- {label: StatefulSet-claims, seed: *stateful, until: [*failures, $name]}
- seed: {apiVersion: apps/v1, kind: DaemonSet, metadata: *long, spec: {selector: *selector, template: *large}}
  until: [/apis/apps/v1/namespaces/red/daemonsets/$name, observedGeneration]
- seed:
    apiVersion: v1
    kind: ReplicationController
    metadata: *long
    spec: {replicas: 5000, selector: {set: $name}, template: *large}
  until: *rejection
- seed:
    apiVersion: batch/v1
    kind: Job
    metadata: *long
    spec: &wide
      completionMode: Indexed
      completions: 5000
      parallelism: 5000
      template: &batch
        metadata: {annotations: {long: $s}}
        spec:
          containers: *containers
          restartPolicy: Never
          terminationGracePeriodSeconds: 0
  except: [JobSpec.selector]
  until: *rejection
- seed:
    apiVersion: batch/v1
    kind: CronJob
    metadata: *long
    spec: {schedule: "* * * * *", concurrencyPolicy: Forbid, jobTemplate: {spec: *wide}}
  status: &due "status: {lastScheduleTime: '2020-01-01T00:00:00Z'}"
  until: *rejection
- seed:
    apiVersion: controlplane.dev/v1
    kind: Workflow
    metadata: *long
    spec: {schedule: "* * * * *", concurrencyPolicy: Forbid, parameters: {day: today}, steps: [{name: first, job: *wide}]}
  status: *due
  until: *rejection
- seed: &run
    apiVersion: controlplane.dev/v1
    kind: WorkflowRun
    metadata: *long
    spec:
      parameters: {day: today}
      steps:
      - {name: each, after: [list], forEach: {step: list, output: items, parallelism: 500}, job: {template: *batch}}
      - name: list
        outputs: [items]
        job:
          template:
            spec:
              containers: [{name: main, image: tools, command: [sh, -c, 'echo "items=[`seq -s, 500`]" >>$WORKFLOW_OUTPUTS']}]
  # Other steps would use up the quota before the list is written.
  except: [WorkflowRunSpec.steps]
  until: [/apis/controlplane.dev/v1/namespaces/red/workflowruns/$name, "step each.* cannot start"]
# With all inputs in all containers, the Jobs of the run above are rejected. These fill the quota.
- label: WorkflowRun-jobs
  seed: *run
  except: [WorkflowRunSpec.steps, WorkflowStep.inputs]
  until: [*failures, "used: count/jobs.batch=10", *failures, *full]
- seed: {apiVersion: v1, kind: Service, metadata: *long, spec: {selector: {app: web}, ports: *ports}}
  except: [ServiceSpec.selector]
  until: ["/apis/discovery.k8s.io/v1/namespaces/red/endpointslices?labelSelector=kubernetes.io/service-name=$name", addresses]
- seed:
    apiVersion: networking.k8s.io/v1
    kind: Ingress
    metadata: *long
    spec: {rules: [{host: $name.test, http: {paths: [{path: /$s, pathType: Prefix, backend: *backend}]}}]}
- seed: {apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: *long, spec: {podSelector: {}, policyTypes: [Ingress, Egress]}}
- seed: {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: *long, spec: {minAvailable: 1, selector: {}}}
  until: [/apis/policy/v1/namespaces/red/poddisruptionbudgets/$name, observedGeneration]
- seed: {apiVersion: v1, kind: PersistentVolumeClaim, metadata: *long, spec: *claim}
- seed:
    apiVersion: autoscaling/v2
    kind: HorizontalPodAutoscaler
    metadata: *long
    spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: absent}, maxReplicas: 2}
  until: [/apis/autoscaling/v2/namespaces/red/horizontalpodautoscalers/$name, AbleToScale]
- seed: {apiVersion: controlplane.dev/v1, kind: Framework, metadata: *long, spec: {tasks: 5000, resources: {cpu: 1m}}}
