using ControlPlane.Replica;

namespace ControlPlane.ApiServer.Storage;

/// <summary>Connects the level that an upgrade has reached to the store's version floor. Thread-safe.</summary>
internal sealed class VersionGate
{
    private readonly IReplicatedStore _store;

    private VersionGate(IReplicatedStore store) => _store = store;

    /// <summary>The level that all servers, agents and proxies have reached.</summary>
    public int Allowed => Math.Max(_store.Latest.Settings().VersionLevel, VersionLevel.Previous);

    /// <summary>
    /// The highest level whose formats may be written. On an external etcd, it is <see cref="Allowed"/>.
    /// </summary>
    public int Floor => _store is IVersionedStore versioned ? versioned.VersionFloor : Allowed;

    /// <summary>Creates the gate of a store, whose floor then follows <see cref="Allowed"/>.</summary>
    public static VersionGate Attach(IReplicatedStore store)
    {
        var gate = new VersionGate(store);
        if (store is IVersionedStore versioned) versioned.AllowedLevel = () => gate.Allowed;
        return gate;
    }
}
