using System.Collections.Immutable;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Kinds.Workflows;

namespace ControlPlane.Health.Objects;

/// <summary>A kind whose objects are included in a <see cref="ClusterSnapshot"/>.</summary>
/// <param name="Read">Wraps an object with its typed view.</param>
internal sealed record WatchedKind(ResourceDescriptor Resource, Func<ResourceObject, ClusterItem> Read)
{
    private static readonly ImmutableArray<WatchedKind> BuiltIn =
    [
        Of<Node>(), Of<Pod>(), Of<Event>(), Of<Queue>(), Of<Deployment>(), Of<ReplicaSet>(), Of<StatefulSet>(),
        Of<DaemonSet>(), Of<Job>(), Of<CronJob>(), Of<Namespace>(), Of<Service>(), Of<EndpointSlice>(),
        Of<PersistentVolumeClaim>(), Of<StorageClass>(), Of<Workflow>(), Of<WorkflowRun>(), Of<IngressView>(),
        Of<VolumeBackup>(), Of<DatabaseServer>(), Of<Lease>() with { Query = new(BuiltInIngress.Namespace) },
        Of<HorizontalPodAutoscaler>(),
        .. WebhookView.Resources.Select(kind => new WatchedKind(kind, item => new(item, WebhookView.Of(item)))),
        new(Secret.Resource, item => new(item, PluginView.Of(item))) { Query = PluginView.Heads },
    ];

    /// <summary>Selects the objects to watch.</summary>
    public ListQuery Query { get; private init; } = ListQuery.All;

    /// <summary>Returns whether objects of a kind are neither workloads nor parts of one.</summary>
    public static bool IsSupporting(IResource view) =>
        view is Service or PersistentVolumeClaim or StorageClass or IngressView or WebhookView;

    /// <summary>Returns whether objects of a kind are watched only to detect problems.</summary>
    public static bool IsHidden(IResource view) =>
        view is EndpointSlice or PluginView or VolumeBackup or Lease or DatabaseServer or HorizontalPodAutoscaler;

    /// <summary>Returns the built-in kinds that a snapshot has, and the first version of each custom kind.</summary>
    public static IEnumerable<WatchedKind> Among(ResourceRegistry kinds) => BuiltIn.Concat(kinds.All
        .Where(kind => kind.Custom is not null).DistinctBy(kind => kind.QualifiedName)
        .Select(kind => new WatchedKind(kind, item => new(item, CustomView.Of(item)))));

    private static WatchedKind Of<T>() where T : class, IResource<T> =>
        new(T.Resource, item => new(item, item.As<T>()));
}
