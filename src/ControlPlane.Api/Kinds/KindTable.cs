using System.Collections.Frozen;
using System.Collections.Immutable;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Kinds.AdmissionRegistration;
using ControlPlane.Api.Kinds.ApiServices;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.CertificateSigningRequests;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.ControllerRevisions;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Csi;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Devices;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.FlowControl;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.LimitRanges;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.PodDisruptionBudgets;
using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.PriorityClasses;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Kinds.QueueUsages;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.ReplicationControllers;
using ControlPlane.Api.Kinds.ResourceQuotas;
using ControlPlane.Api.Kinds.Roles;
using ControlPlane.Api.Kinds.RuntimeClasses;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.ServiceAccounts;
using ControlPlane.Api.Kinds.ServiceCidrs;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Api.Kinds.Workloads;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds;

/// <summary>
/// The table of built-in kinds. Discovery, routes, watches, columns and the dashboard are derived from it.
/// </summary>
public static class KindTable
{
    /// <summary>The path, typed view, rules and served subresources of each kind.</summary>
    /// <remarks>
    /// Kinds that no component acts on, such as CSIDriver, return a warning on every write.
    /// </remarks>
    internal static readonly ImmutableArray<KindRow> Rows =
    [
        new("v1/bindings"),
        new("v1/configmaps", typeof(ConfigMap), new ConfigMapRules()),
        new("v1/endpoints", typeof(Endpoints), new EndpointsRules()),
        new("v1/events", typeof(Event), new EventRules()),
        new("v1/limitranges", typeof(LimitRange), new LimitRangeRules()),
        new("v1/namespaces", typeof(Namespace), new NamespaceRules(), "finalize", "status"),
        new("v1/nodes", typeof(Node), new NodeRules(), "proxy", "status"),
        new("v1/persistentvolumeclaims", typeof(PersistentVolumeClaim), new PersistentVolumeClaimRules(), "status"),
        new("v1/persistentvolumes", typeof(PersistentVolume), new PersistentVolumeRules(), "status"),
        new("v1/pods", typeof(Pod), new PodRules(),
            "attach", "binding", "ephemeralcontainers", "eviction", "exec", "log", "portforward", "proxy", "resize",
            "status"),
        new("v1/podtemplates", null, new PodTemplateRules()),
        new("v1/replicationcontrollers", typeof(ReplicationController), new ReplicationControllerRules(), "scale",
            "status"),
        new("v1/resourcequotas", typeof(ResourceQuota), new ResourceQuotaRules(), "status"),
        new("v1/secrets", typeof(Secret), new SecretRules()),
        new("v1/serviceaccounts", typeof(ServiceAccount), new ServiceAccountRules(), "token"),
        new("v1/services", typeof(Service), new ServiceRules(), "proxy", "status"),

        new("admissionregistration.k8s.io/v1/mutatingwebhookconfigurations", null,
            new WebhookConfigurationRules(isMutating: true)),
        new("admissionregistration.k8s.io/v1/validatingadmissionpolicies", null, new AdmissionPolicyRules(), "status"),
        new("admissionregistration.k8s.io/v1/validatingadmissionpolicybindings", null,
            new AdmissionPolicyBindingRules()),
        new("admissionregistration.k8s.io/v1/validatingwebhookconfigurations", null,
            new WebhookConfigurationRules(isMutating: false)),
        new("apiregistration.k8s.io/v1/apiservices", null, new ApiServiceRules(), "status"),

        new("apiextensions.k8s.io/v1/customresourcedefinitions", typeof(CustomResourceDefinition),
            new CustomResourceDefinitionRules(), "status"),

        new("apps/v1/controllerrevisions", typeof(ControllerRevision), new ControllerRevisionRules()),
        new("apps/v1/daemonsets", typeof(DaemonSet), new DaemonSetRules(), "status"),
        new("apps/v1/deployments", typeof(Deployment), new DeploymentRules(), "scale", "status"),
        new("apps/v1/replicasets", typeof(ReplicaSet), new ReplicaSetRules(), "scale", "status"),
        new("apps/v1/statefulsets", typeof(StatefulSet), new StatefulSetRules(), "scale", "status"),

        new("autoscaling/v1/horizontalpodautoscalers", null, new AutoscalerV1Rules(), "status"),
        new("autoscaling/v2/horizontalpodautoscalers", typeof(HorizontalPodAutoscaler),
            new HorizontalPodAutoscalerRules(), "status"),

        new("batch/v1/cronjobs", typeof(CronJob), new CronJobRules(), "status"),
        new("batch/v1/jobs", typeof(Job), new JobRules(), "status"),

        new("certificates.k8s.io/v1/certificatesigningrequests", null, new CertificateSigningRequestRules(),
            "approval", "status"),
        new("controlplane.dev/v1/apps", typeof(App), new AppRules(), "status"),
        new("controlplane.dev/v1/databaseservers", typeof(DatabaseServer), new DatabaseServerRules(), "status"),
        new("controlplane.dev/v1/frameworks", typeof(Framework), new FrameworkRules(), "status"),
        new("controlplane.dev/v1/imagetags", typeof(ImageTag), new ImageTagRules()),
        new("controlplane.dev/v1/offers", typeof(Offer), new OfferRules(), OfferResponse.Subresource),
        new("controlplane.dev/v1/queues", typeof(Queue), new QueueRules(), "status"),
        new("controlplane.dev/v1/queueusages", typeof(QueueUsage), new QueueUsageRules()),
        new("controlplane.dev/v1/volumebackups", typeof(VolumeBackup), new VolumeCopyRules(), "status"),
        new("controlplane.dev/v1/volumemoves", typeof(VolumeMove), new VolumeCopyRules(), "status"),
        new("controlplane.dev/v1/volumerestores", typeof(VolumeRestore), new VolumeRestoreRules(), "status"),
        new("controlplane.dev/v1/workflowruns", typeof(WorkflowRun), new WorkflowRunRules(), "status"),
        new("controlplane.dev/v1/workflows", typeof(Workflow), new WorkflowRules(), "status"),
        new("coordination.k8s.io/v1/leases", typeof(Lease), new LeaseRules()),
        new("discovery.k8s.io/v1/endpointslices", typeof(EndpointSlice), new EndpointSliceRules()),
        new("events.k8s.io/v1/events", null, new EventRules()),
        new("flowcontrol.apiserver.k8s.io/v1/flowschemas", null, new FlowSchemaRules(), "status"),
        new("flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations", null, new PriorityLevelRules(), "status"),
        new("networking.k8s.io/v1/ingressclasses", null, new IngressClassRules()),
        new("networking.k8s.io/v1/ingresses", null, new IngressRules(), "status"),
        new("networking.k8s.io/v1/ipaddresses", null, new IpAddressRules()),
        new("networking.k8s.io/v1/networkpolicies", null, new NetworkPolicyRules()),
        new("networking.k8s.io/v1/servicecidrs", null, new ServiceCidrRules(), "status"),
        new("node.k8s.io/v1/runtimeclasses", null, new RuntimeClassRules()),
        new("policy/v1/poddisruptionbudgets", typeof(PodDisruptionBudget), new PodDisruptionBudgetRules(), "status"),
        new("rbac.authorization.k8s.io/v1/clusterrolebindings", null, new RoleBindingRules(isNamespaced: false)),
        new("rbac.authorization.k8s.io/v1/clusterroles", typeof(ClusterRole), new RoleRules(isNamespaced: false)),
        new("rbac.authorization.k8s.io/v1/rolebindings", null, new RoleBindingRules(isNamespaced: true)),
        new("rbac.authorization.k8s.io/v1/roles", null, new RoleRules(isNamespaced: true)),
        new("resource.k8s.io/v1/deviceclasses", null, new DeviceClassRules()),
        new("resource.k8s.io/v1/resourceclaims", null, new ResourceClaimRules(), "status"),
        new("resource.k8s.io/v1/resourceclaimtemplates", null, new ResourceClaimTemplateRules()),
        new("resource.k8s.io/v1/resourceslices", null, new ResourceSliceRules()),
        new("scheduling.k8s.io/v1/priorityclasses", typeof(PriorityClass), new PriorityClassRules()),
        new("scheduling.k8s.io/v1beta1/compositepodgroups",
            typeof(CompositePodGroup), new PodGroupRules(GroupForm.OfGroups), "status"),
        new("scheduling.k8s.io/v1beta1/podgroups", typeof(PodGroup), new PodGroupRules(GroupForm.OfPods), "status"),
        new("scheduling.k8s.io/v1beta1/workloads", typeof(Workload), new WorkloadRules()),
        new("storage.k8s.io/v1/csidrivers", null, new CsiDriverRules()),
        new("storage.k8s.io/v1/csinodes", null, new CsiNodeRules()),
        new("storage.k8s.io/v1/csistoragecapacities", null, new CsiStorageCapacityRules()),
        new("storage.k8s.io/v1/storageclasses", typeof(StorageClass), new StorageClassRules()),
        new("storage.k8s.io/v1/volumeattachments", null, new VolumeAttachmentRules(), "status"),
        new("storage.k8s.io/v1/volumeattributesclasses", null, new VolumeAttributesClassRules()),

        // Fetched from the agents on each read and never stored.
        new("metrics.k8s.io/v1beta1/nodes"),
        new("metrics.k8s.io/v1beta1/pods"),

        // Computed from the request and never stored.
        new("authentication.k8s.io/v1/selfsubjectreviews"),
        new("authentication.k8s.io/v1/tokenreviews"),
        new("authorization.k8s.io/v1/localsubjectaccessreviews"),
        new("authorization.k8s.io/v1/selfsubjectaccessreviews"),
        new("authorization.k8s.io/v1/selfsubjectrulesreviews"),
        new("authorization.k8s.io/v1/subjectaccessreviews"),
    ];

    private static readonly FrozenDictionary<ResourceDescriptor, KindRules> RulesByKind =
        Rows.ToFrozenDictionary(row => row.Resource, row => row.Rules);

    /// <summary>The registry of all resources in the table.</summary>
    public static ResourceRegistry Served { get; } = new(Rows.Select(row => row.Resource));

    /// <summary>
    /// Returns the rules of a built-in or custom resource. Any other resource gets the default rules.
    /// </summary>
    public static KindRules RulesOf(ResourceDescriptor resource)
    {
        if (CustomKind.Of(resource) is { } custom) return custom.Rules;
        return RulesByKind.TryGetValue(resource, out var rules) ? rules : KindRules.PlainFor(resource);
    }

    /// <summary>Returns a resource's columns for <c>kubectl get</c>, starting with the name.</summary>
    public static ImmutableArray<TableColumn> ColumnsOf(ResourceDescriptor resource) =>
        CustomKind.Of(resource)?.Columns ?? TableColumns.For(resource);
}
