using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Kinds.RuntimeClasses;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.Workflows;

namespace ControlPlane.ApiServer.Admission.Tenancy;

/// <summary>Who may write a reserved name, besides the server and administrators.</summary>
internal enum ReservedFor
{
    /// <summary>Nobody.</summary>
    System,

    /// <summary>Whoever places the pod, by binding it or by accepting an offer.</summary>
    Scheduler,

    /// <summary>The node's agent.</summary>
    Agent,

    /// <summary>Whoever creates the object, and only then. Such an annotation is immutable for everyone.</summary>
    Creator,
}

internal sealed record ReservedAnnotation(ResourceDescriptor Resource, string Name, ReservedFor Writer)
{
    /// <summary>Whether only the writer can set it, and not even an administrator can change it afterward.</summary>
    public bool IsFinal { get; init; }
}

/// <summary>An object in <c>kube-system</c>.</summary>
/// <param name="Name">The name. A final <c>*</c> matches any suffix, and a final <c>HASH</c> 32 hex digits.</param>
/// <param name="Content">Completes "it holds …".</param>
internal sealed record ReservedRecord(
    ResourceDescriptor Resource, string Name, string Content, ReservedFor Writer = ReservedFor.System)
{
    /// <summary>A prefix of <c>type</c> that reserves a Secret of any name, or null.</summary>
    public string? Type { get; init; }

    /// <summary>Whether its loss would change the whole cluster, so that a deletion must be forced.</summary>
    public bool IsKept { get; init; }

    public bool Matches(string name, JsonObject? document) =>
        (Type is not null && document.Text("type").StartsWith(Type, StringComparison.Ordinal)) || Name switch
        {
            [.. var prefix, '*'] => name.StartsWith(prefix, StringComparison.Ordinal),
            [.. var prefix, 'H', 'A', 'S', 'H'] => name.StartsWith(prefix, StringComparison.Ordinal)
                && name.Length == prefix.Length + 32 && name[prefix.Length..].All(char.IsAsciiHexDigitLower),
            _ => name == Name,
        };
}

/// <summary>
/// The annotations and records that the system decides by, and that a role therefore does not open. A test compares
/// them with the reference page of annotations.
/// </summary>
internal static class ReservedNames
{
    public static ImmutableArray<ReservedAnnotation> Annotations { get; } =
    [
        new(Pod.Resource, RuntimeClassAdmission.HandlerAnnotation, ReservedFor.System),
        new(Pod.Resource, Pod.GpusAnnotation, ReservedFor.Scheduler),
        new(Pod.Resource, Offer.Annotation, ReservedFor.Scheduler),
        new(Pod.Resource, Reclaiming.RevocableAnnotation, ReservedFor.Scheduler) { IsFinal = true },
        // Pod Security checks it only on create.
        new(Pod.Resource, DynamicPorts.Annotation, ReservedFor.Creator),
        new(Pod.Resource, TaskSource.Resume, ReservedFor.Creator),
        new(Pod.Resource, TaskSource.Inputs, ReservedFor.Creator),
        new(Pod.Resource, Queue.SubmitterAnnotation, ReservedFor.System),
        new(Job.Resource, Queue.SubmitterAnnotation, ReservedFor.System),
        new(WorkflowRun.Resource, Queue.SubmitterAnnotation, ReservedFor.System),
        new(Framework.Resource, "controlplane.dev/mesos-principal", ReservedFor.Creator),
        new(Node.Resource, Node.AgentAnnotation, ReservedFor.Agent),
        new(Node.Resource, Node.InstanceAnnotation, ReservedFor.Agent),
        new(Node.Resource, Node.HeldAddressAnnotation, ReservedFor.Agent),
        new(Node.Resource, PodEncryption.KeyAnnotation, ReservedFor.Agent),
        new(Node.Resource, FloatingReport.Annotation, ReservedFor.Agent),
        new(Node.Resource, ExposedStatus.NodeAnnotation, ReservedFor.Agent),
        new(Node.Resource, ExposedStatus.AddressAnnotation, ReservedFor.Agent),
        new(Node.Resource, RevocableCapacity.Annotation, ReservedFor.Agent),
    ];

    public static ImmutableArray<ReservedRecord> Records { get; } =
    [
        new(ConfigMap.Resource, ClusterFeature.Key.Name, "the feature switches") { IsKept = true },
        new(ConfigMap.Resource, ClusterRanges.ConfigMapName, "the cluster's address ranges") { IsKept = true },
        new(ConfigMap.Resource, "controlplane-public-addresses", "the names in the servers' certificates"),
        new(ConfigMap.Resource, "controlplane-backup", "the status of backups"),
        new(ConfigMap.Resource, "controlplane-backup-owner", "the ID of the backups that this cluster may delete"),
        new(ConfigMap.Resource, "controlplane-backup-storage", "the state of the backup directory's mount"),
        new(ConfigMap.Resource, "controlplane-resumed", "the time up to which schedules are skipped after a restore"),
        new(ConfigMap.Resource, "controlplane-backup-grants", "the namespaces that may read a deleted one's backups"),
        new(Secret.Resource, "controlplane-backup", "the destination and keys of backups"),
        new(Secret.Resource, "controlplane-notifications", "the webhook to which problems are posted"),
        new(ConfigMap.Resource, "controlplane-notifications", "the problems that were posted"),
        new(ConfigMap.Resource, "extension-apiserver-authentication", "the CAs that aggregated APIs trust"),
        new(ConfigMap.Resource, "user-HASH", "a user, whose tokens are bound to it"),
        new(Secret.Resource, "plugin.*", "code that runs on the servers") { Type = "controlplane.dev/plugin" },
        // A plug-in that runs outside the servers creates its own key.
        new(Secret.Resource, "plugin-key.*", "the key of a plug-in's call results", ReservedFor.Creator),
        new(Lease.Resource, "mesos-leader", "the address to which Mesos frameworks are redirected"),
        new(Lease.Resource, "ingress-claims.*", "the hosts that a namespace serves"),
        new(Secret.Resource, "controlplane-acme-*", "the keys and orders of ACME"),
        new(Lease.Resource, "controlplane-silent-nodes", "the nodes that the leader cannot reach"),
    ];

    /// <summary>Returns the record that a request's object is, before or after the write, or null.</summary>
    public static ReservedRecord? RecordOf(AdmissionRequest request) => request.Namespace != "kube-system" ? null
        : Records.Where(record => record.Resource == request.Resource).FirstOrDefault(record =>
            record.Matches(request.Name, request.Object) || record.Matches(request.Name, request.OldObject));
}
