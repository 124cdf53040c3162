using System.Collections.Immutable;
using System.Text.Json;
using ControlPlane.Api.Kinds.ControllerRevisions;
using ControlPlane.Api.Kinds.Csi;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Client.Events;
using ControlPlane.Client.Informers;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Controllers.Runtime;

/// <summary>
/// One shared informer per kind for a leadership term. Controllers must request their informers before
/// <see cref="RunAsync"/>. After that, no new ones can be added.
/// </summary>
public sealed class InformerSet(
    IResourceClient client, TimeProvider time, ILogger logger, Random? random = null)
{
    /// <summary>Indexes pods by <c>spec.nodeName</c>.</summary>
    public static readonly ObjectIndex ByNode = new("node", NodeOf);

    /// <summary>Indexes objects by the UID of every owner, controller or not. Used by the garbage collector.</summary>
    internal static readonly ObjectIndex ByOwner = new(
        "owner", item => !item.MayHaveOwners
            ? []
            : Lineage.Read(item.Content.Span).Owners.Select(owner => owner.Uid).Distinct());

    /// <summary>Indexes the PersistentVolumes of CSI drivers by <see cref="CsiKinds.UniqueName"/>.</summary>
    internal static readonly ObjectIndex VolumesByHandle = new("handle", item => item.ToDocument().At("spec", "csi")
        is { } csi ? [CsiKinds.UniqueName(new(csi.Text("driver"), csi.Text("volumeHandle")))] : []);

    /// <summary>Indexes PersistentVolumes by the UID in their <c>claimRef</c>.</summary>
    internal static readonly ObjectIndex VolumesByClaim =
        new("claim", item => [item.ToDocument().Text("spec", "claimRef", "uid")]);

    internal static readonly ObjectIndex AttachmentsByVolume =
        new("volume", item => [item.ToDocument().Text("spec", "source", "persistentVolumeName")]);

    internal static readonly ObjectIndex AttachmentsByNode =
        new("node", item => [item.ToDocument().Text("spec", "nodeName")]);

    private const string Component = "controller-manager";

    // Kinds whose orphans can be adopted by label.
    private static readonly ImmutableHashSet<GroupVersionKind> Adoptable =
        [Pod.Resource.Kind, ReplicaSet.Resource.Kind, ControllerRevision.Resource.Kind];

    private readonly Dictionary<GroupVersionKind, Informer> _informers = [];
    private readonly Dictionary<(GroupVersionKind, ListQuery), Informer> _selective = [];
    private bool _isRunning;

    /// <summary>
    /// Records an event on an object whose change made a handler throw. If null, the failure is only logged.
    /// </summary>
    public EventRecorder? Events { get; init; }

    /// <summary>The caches to mirror, or null to list and watch each kind.</summary>
    public SharedCaches? Caches { get; init; }

    /// <summary>The revision that a shared cache must reach before it counts as synced.</summary>
    public long RevisionMin { get; init; }

    /// <summary>Returns the informer for a kind, creating it on first use.</summary>
    public Informer For(ResourceDescriptor resource)
    {
        if (_informers.TryGetValue(resource.Kind, out var known)) return known;
        Invariant.That(!_isRunning);
        return _informers[resource.Kind] = CreateFor(resource);
    }

    /// <summary>Returns the informer for the objects that a query selects, or for all if it is null.</summary>
    internal Informer For(ResourceDescriptor resource, ListQuery? query)
    {
        if (query is null) return For(resource);
        if (_selective.TryGetValue((resource.Kind, query), out var known)) return known;
        // Shared caches hold whole kinds.
        Invariant.That(!_isRunning && Caches is null);
        return _selective[(resource.Kind, query)] = CreateFor(resource, query);
    }

    /// <summary>Creates an informer that the caller runs, for kinds that are added during the term.</summary>
    internal Informer CreateFor(ResourceDescriptor resource, ListQuery? query = null)
    {
        ImmutableArray<ObjectIndex> indexes =
        [
            ObjectIndex.ControllerOwner,
            ByOwner,
            .. Adoptable.Contains(resource.Kind) ? [ObjectIndex.Orphans] : ImmutableArray<ObjectIndex>.Empty,
            .. resource.Kind == Pod.Resource.Kind ? [ByNode] : ImmutableArray<ObjectIndex>.Empty,
        ];
        if (resource.Kind == Pod.Resource.Kind) indexes = indexes.Add(SelectorIndexes.PodsByLabel);
        if (resource.Kind == Service.Resource.Kind) indexes = indexes.Add(SelectorIndexes.ServicesBySelector);
        if (resource.Kind == PersistentVolume.Resource.Kind) indexes = [.. indexes, VolumesByHandle, VolumesByClaim];
        if (resource.Kind == CsiKinds.Attachments.Kind) indexes = [.. indexes, AttachmentsByVolume, AttachmentsByNode];
        return new Informer(Caches?.Client ?? client, resource, query, indexes, time: time, chance: random)
        {
            Feed = Caches is null ? null : (mirror, stop) => Caches.FeedAsync(mirror, RevisionMin, stop),
            OnInterrupted = error => logger.WatchInterrupted(error, resource.QualifiedName),
            OnHandlerFailed = (change, error) =>
            {
                logger.HandlerFailed(error, Component, change.Latest.Key);
                if (change.New is { } item) Events?.RecordFailure(Component, item.Key, item.Uid, error);
            },
        };
    }

    /// <summary>All informers created so far.</summary>
    public IReadOnlyCollection<Informer> All =>
        _selective.Count == 0 ? _informers.Values : [.. _informers.Values, .. _selective.Values];

    /// <summary>Returns the informer for a kind, or null if no controller reads it.</summary>
    public Informer? Find(GroupVersionKind kind) => _informers.GetValueOrDefault(kind);

    /// <summary>Runs every informer until canceled, and completes when all have stopped.</summary>
    public Task RunAsync(CancellationToken cancellationToken)
    {
        _isRunning = true;
        return Task.WhenAll(All.Select(informer => informer.RunAsync(cancellationToken)));
    }

    private static IEnumerable<string> NodeOf(ResourceObject item)
    {
        try
        {
            return item.As<Pod>() is { IsBound: true } pod ? [pod.Spec.NodeName!] : [];
        }
        catch (JsonException)
        {
            // An index that throws would stall the cache of all pods. The handlers report the pod.
            return [];
        }
    }
}
