using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.ReplicationControllers;
using ControlPlane.Api.Kinds.RuntimeClasses;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.ApiServer.Admission;
using ControlPlane.Health.Surveys;
using ControlPlane.PluginHosting;

namespace ControlPlane.Server.Migrations;

/// <summary>The objects that the <see cref="UpgradeCheck"/> judges, as they were read once.</summary>
internal sealed class CheckedObjects(
    ClusterSettings settings, IReadOnlyList<Surveyed> servers, ILookup<ResourceDescriptor, ResourceObject> objects)
{
    private static readonly ResourceDescriptor[] Workloads =
    [
        Pod.Resource, Deployment.Resource, StatefulSet.Resource, DaemonSet.Resource, ReplicaSet.Resource,
        ReplicationController.Resource, Job.Resource, CronJob.Resource, Workflow.Resource,
    ];

    private static readonly ResourceDescriptor[] Others =
    [
        Node.Resource, Service.Resource, IngressView.Resource, IngressClassView.Resource, NetworkPolicyView.Resource,
        PersistentVolumeClaim.Resource, HorizontalPodAutoscaler.Resource, RuntimeClassAdmission.Resource,
        Queue.Resource, Framework.Resource, PersistentVolume.Resource,
    ];

    public ClusterSettings Settings => settings;

    public IReadOnlyList<Surveyed> Servers => servers;

    public IEnumerable<PluginArchive> Plugins =>
        objects[Secret.Resource].Select(PluginArchive.Of).OfType<PluginArchive>();

    public IEnumerable<ResourceObject> this[ResourceDescriptor kind] => objects[kind];

    public static async Task<CheckedObjects> ReadAsync(
        IResourceClient client, ClusterSettings settings, IReadOnlyList<Surveyed> servers, CancellationToken stop)
    {
        var all = new List<(ResourceDescriptor Kind, ResourceObject Item)>();
        foreach (var kind in Workloads.Concat(Others).Union(BindingLevelMigration.Kinds))
        {
            // The first releases lack some kinds.
            var list = await client.ListAsync(kind, ListQuery.All, stop).OrNullIfNotFound();
            if (list is not null) all.AddRange(list.Items.Select(item => (kind, item)));
        }

        var ofPlugins = new ListQuery(PluginArchive.Namespace, FieldSelector: $"type={PluginArchive.HeadType}");
        var heads = await client.ListAsync(Secret.Resource, ofPlugins, stop);
        all.AddRange(heads.Items.Select(item => (Secret.Resource, item)));
        return new CheckedObjects(settings, servers, all.ToLookup(one => one.Kind, one => one.Item));
    }

    /// <summary>Returns a name such as <c>deployment shop/web</c>.</summary>
    public static string NameOf(ResourceDescriptor kind, string? @namespace, string name) =>
        $"{kind.Kind.Kind.ToLowerInvariant()} {(string.IsNullOrEmpty(@namespace) ? name : $"{@namespace}/{name}")}";

    /// <summary>Names the objects of a kind that match.</summary>
    public IEnumerable<string> Find(ResourceDescriptor kind, Func<JsonObject, bool> matches) =>
        objects[kind].Where(item => matches(item.ToDocument())).Select(item => NameOf(kind, item.Namespace, item.Name));

    /// <summary>Names the objects of a kind that match.</summary>
    public IEnumerable<string> Find<T>(Func<T, bool> matches) where T : class, IResource<T> =>
        All<T>().Where(matches).Select(item => NameOf(T.Resource, item.Metadata.Namespace, item.Metadata.Name));

    public IEnumerable<T> All<T>() where T : class, IResource<T> => objects[T.Resource].Select(item => item.As<T>());

    /// <summary>Names the workloads with a matching pod spec. What one of them controls is not named again.</summary>
    public IEnumerable<string> FindWorkloads(Func<JsonObject?, bool> matches) =>
        Workloads.SelectMany(kind => Find(kind, item => !HasListedOwner(item) && SpecsOf(item, kind).Any(matches)));

    private static bool HasListedOwner(JsonObject item) => item.Items("metadata", "ownerReferences")
        .Select(owner => (owner.Text("apiVersion"), owner.Text("kind")))
        .Intersect(Workloads.Select(kind => (kind.Kind.ApiVersion, kind.Kind.Kind))).Any();

    private static IEnumerable<JsonObject?> SpecsOf(JsonObject item, ResourceDescriptor kind)
    {
        var hasEnded = item.Text("status", "phase") is PodPhase.Succeeded or PodPhase.Failed
            || item.TextOrNull("status", "completionTime") is not null;
        if (hasEnded) return [];
        if (kind == Pod.Resource) return [item.Object("spec")];
        return WorkloadTemplates.Of(item, kind).Select(template => template.Pod.Object("spec"));
    }
}
