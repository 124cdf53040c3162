using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.ApiServer.Backends;
using ControlPlane.ApiServer.Conversion;
using ControlPlane.ApiServer.Definitions;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Replica;
using ControlPlane.Replica.Renewals;
using ControlPlane.Store;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Context;

/// <summary>The pipeline's dependencies: the store, the served kinds, randomness and time.</summary>
internal sealed record PipelineContext(
    IReplicatedStore Store,
    ServedKinds Kinds,
    TimeProvider Time,
    IdSource Ids,
    StoredValueValidator Values,
    NodeLossTimes NodeLoss)
{
    /// <summary>Batches Lease renewals, which nodes and leaders send constantly, into shared log entries.</summary>
    public RenewalWindow Renewals { get; } = new(Store, Time);

    public StoreShares Shares { get; } = new(Store);

    public VersionGate Versions { get; } = VersionGate.Attach(Store);

    /// <summary>Reports a current server unless a host runs it.</summary>
    public StalenessMonitor Staleness { get; } = new(Store, Time);

    /// <summary>Serializes writes that update the same quotas.</summary>
    public KeyedLock Locks { get; } = new();

    /// <summary>Lets each namespace have one write to a large object in flight.</summary>
    public KeyedLock LargeObjectLocks { get; } = new();

    /// <summary>Invalidates the server's <see cref="StoreCache{T}"/> instances.</summary>
    public ChangeTracker Changes { get; } = new();

    /// <summary>Calls webhooks and aggregated APIs.</summary>
    public BackendClient Backends { get; } = new(Time);

    public ConversionWebhooks Conversions => field ??= new(Backends);

    /// <summary>The time after which a paginated list expires even if its revision is retained, or null.</summary>
    public TimeSpan? ListLifetime { get; set; }

    /// <summary>The current time, truncated to whole seconds like object timestamps.</summary>
    public DateTimeOffset Now
    {
        get
        {
            var now = Time.GetUtcNow();
            return new DateTimeOffset(now.Ticks - (now.Ticks % TimeSpan.TicksPerSecond), TimeSpan.Zero);
        }
    }

    /// <summary>Returns an object's record, or null if it is missing or corrupt.</summary>
    public Record? Find(StoreView view, ResourceKey key) =>
        view.Get(ObjectKeys.Of(key)) is { } record ? Values.Check(key.Resource, record) : null;

    /// <summary>Returns the record of an object that must exist.</summary>
    /// <exception cref="ApiException">404 if it is missing; 500 if it is corrupt.</exception>
    public Record Require(StoreView view, ResourceKey key)
    {
        if (Find(view, key) is { } record) return record;
        if (view.Get(ObjectKeys.Of(key)) is null) throw ApiErrors.NotFound(key.Resource, key.Name);
        throw ApiErrors.Internal($"{key.Resource.QualifiedName} \"{key.Name}\" cannot be read: its value in the store"
            + " is damaged; delete it and create it again");
    }
}
