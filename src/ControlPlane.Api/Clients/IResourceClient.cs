using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Clients;

/// <summary>
/// The API client used by controllers, agents and tools. The in-process and HTTP implementations behave alike. Every
/// member throws <see cref="ApiException"/> if the server rejects the request. A write completes once it is durable on
/// a quorum.
/// </summary>
public interface IResourceClient
{
    /// <summary>Null unless the client runs inside a server.</summary>
    internal IExtensionClient? Extensions => null;

    Task<ResourceObject> GetAsync(ResourceKey key, CancellationToken cancellationToken);

    /// <summary>
    /// Gets a Secret or ConfigMap on behalf of a pod in the same namespace. Agents must use this method, because the
    /// server only lets them read objects that their own pods reference.
    /// </summary>
    Task<ResourceObject> GetForPodAsync(ResourceKey key, string podName, CancellationToken cancellationToken) =>
        GetAsync(key, cancellationToken);

    /// <summary>Lists all matching objects at a single revision.</summary>
    Task<ResourceList> ListAsync(ResourceDescriptor resource, ListQuery query, CancellationToken cancellationToken);

    /// <summary>
    /// Streams the changes after <paramref name="afterRevision"/> in order, without gaps or duplicates, until canceled
    /// or disconnected. A bookmark event carries a revision and no object.
    /// </summary>
    /// <exception cref="ApiException">410 Expired: the caller must list again.</exception>
    IAsyncEnumerable<WatchEvent> WatchAsync(
        ResourceDescriptor resource, ListQuery query, long afterRevision, CancellationToken cancellationToken);

    /// <summary>
    /// Requests a progress notification from this client's watches of a kind. Each watch emits a bookmark unless it has
    /// already delivered that revision.
    /// </summary>
    /// <returns>
    /// False if the client does not support this. An HTTP client does not, and receives bookmarks once a minute.
    /// </returns>
    bool AskForBookmark(ResourceDescriptor resource) => false;

    Task<ResourceObject> CreateAsync(ResourceDescriptor resource, string? @namespace, ReadOnlyMemory<byte> json,
        WriteQuery query, CancellationToken cancellationToken);

    /// <summary>
    /// Replaces the object. If the document has a <c>resourceVersion</c>, it is used as a precondition.
    /// </summary>
    Task<ResourceObject> UpdateAsync(ResourceKey key, string? subresource, ReadOnlyMemory<byte> json, WriteQuery query,
        CancellationToken cancellationToken);

    /// <summary>
    /// Patches the object. <see cref="PatchKind.Apply"/> requires <see cref="WriteQuery.FieldManager"/>.
    /// </summary>
    Task<ResourceObject> PatchAsync(ResourceKey key, string? subresource, PatchKind kind, ReadOnlyMemory<byte> patch,
        WriteQuery query, CancellationToken cancellationToken);

    /// <summary>
    /// Applies a strategic merge patch to a pod's status without returning the result. Over HTTP, concurrent reports
    /// are batched into one request (see <see cref="PodReports"/>).
    /// </summary>
    Task ReportAsync(ResourceKey pod, ReadOnlyMemory<byte> patch, CancellationToken cancellationToken) =>
        PatchAsync(pod, "status", PatchKind.StrategicMerge, patch, WriteQuery.Default, cancellationToken);

    /// <summary>
    /// Deletes an object and returns its last state, or its current state if finalizers delay the deletion.
    /// </summary>
    Task<ResourceObject> DeleteAsync(ResourceKey key, DeleteQuery query, CancellationToken cancellationToken);

    /// <summary>
    /// Binds pods to nodes. In process, all bindings share one log entry. Over HTTP, each pod takes one request.
    /// </summary>
    /// <returns>One element per binding, in order: null on success, otherwise the error.</returns>
    Task<IReadOnlyList<ApiStatus?>> BindAsync(IReadOnlyList<PodBinding> bindings, CancellationToken cancellationToken);

    /// <summary>Accepts or declines an offer.</summary>
    /// <returns>The closed offer, whose <c>resourceVersion</c> is also that of the new pods.</returns>
    /// <exception cref="ApiException">409 Conflict if the offer has ended. Any other 4xx leaves it open.</exception>
    Task<ResourceObject> RespondToOfferAsync(
        ResourceKey offer, OfferResponse response, WriteQuery query, CancellationToken cancellationToken) =>
        throw new NotSupportedException($"{GetType().Name} does not implement {nameof(RespondToOfferAsync)}");
}

/// <summary>Options for list and watch requests.</summary>
/// <param name="Namespace">The namespace, or null for all namespaces.</param>
/// <param name="LabelSelector">A label selector, or null to match everything.</param>
/// <param name="FieldSelector">A field selector, or null to match everything.</param>
public sealed record ListQuery(string? Namespace = null, string? LabelSelector = null, string? FieldSelector = null)
{
    /// <summary>
    /// The revision to list at, or null for the latest. About ten minutes of history are retained. Watches ignore this
    /// property.
    /// </summary>
    public long? AtRevision { get; init; }

    /// <summary>Whether this is the query of a <see cref="CompactQuery"/>.</summary>
    public bool IsCompact { get; internal init; }

    /// <summary>
    /// For an agent that selects one ConfigMap or Secret by name: a pod of its node that uses the object.
    /// </summary>
    public string? ForPod { get; init; }

    public static readonly ListQuery All = new();
}

/// <summary>The result of a list request.</summary>
/// <param name="Revision">The revision at which all items were read. Start a watch from this revision.</param>
public sealed record ResourceList(IReadOnlyList<ResourceObject> Items, long Revision);

public enum WatchEventType
{
    Added,
    Modified,
    Deleted,
    Bookmark,
}

/// <summary>A change delivered by a watch.</summary>
/// <param name="Object">The object, its last state for a deletion, or null for a bookmark.</param>
/// <param name="Revision">The revision after which to resume the watch.</param>
public readonly record struct WatchEvent(WatchEventType Type, ResourceObject? Object, long Revision);

/// <summary>Options for create, update and patch requests.</summary>
/// <param name="FieldManager">The field manager's name, or null for the client's default.</param>
/// <param name="DryRun">Whether to validate and return the result without persisting it.</param>
/// <param name="OwnerVersion">
/// An optional precondition for a create: the <c>resourceVersion</c> of the controller named in the object's
/// <c>ownerReferences</c>. The request fails with a conflict if the controller has since changed or been deleted.
/// </param>
public sealed record WriteQuery(string? FieldManager = null, bool DryRun = false, long? OwnerVersion = null)
{
    /// <summary>Whether unknown fields are rejected instead of dropped. The HTTP client is always strict.</summary>
    public bool IsStrict { get; init; }

    /// <summary>
    /// Whether a <see cref="PatchKind.Apply"/> patch takes conflicting fields from other managers instead of failing.
    /// </summary>
    public bool Force { get; init; }

    public static readonly WriteQuery Default = new();
}

/// <summary>Options for delete requests.</summary>
/// <param name="Propagation">The deletion policy for dependents, or null for the kind's default.</param>
/// <param name="GracePeriodSeconds">The grace period. Null uses the object's own, and 0 deletes immediately.</param>
/// <param name="Uid">An optional UID precondition.</param>
/// <param name="ResourceVersion">An optional <c>resourceVersion</c> precondition.</param>
public sealed record DeleteQuery(
    DeletePropagation? Propagation = null,
    long? GracePeriodSeconds = null,
    string? Uid = null,
    long? ResourceVersion = null)
{
    public static readonly DeleteQuery Default = new();
}

public enum DeletePropagation
{
    Background,
    Foreground,
    Orphan,
}

/// <summary>The assignment of a pod to a node.</summary>
/// <param name="Uid">The pod's UID, which prevents binding a different pod with the same name.</param>
/// <param name="Annotations">Optional annotations to add to the pod.</param>
public readonly record struct PodBinding(string Namespace, string Name, string Uid, string NodeName,
    IReadOnlyDictionary<string, string>? Annotations = null);
