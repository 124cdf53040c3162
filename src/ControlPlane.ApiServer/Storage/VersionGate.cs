using ControlPlane.Replica;

namespace ControlPlane.ApiServer.Storage;

/// <summary>Connects the feature switches of version levels to the store's version floor. Thread-safe.</summary>
internal sealed class VersionGate
{
    private readonly IReplicatedStore _store;

    private VersionGate(IReplicatedStore store) => _store = store;

    /// <summary>The level that the administrator has enabled.</summary>
    public int Allowed => Math.Max(_store.Latest.Settings().HighestVersionLevel, VersionLevel.AutomaticMax);

    /// <summary>
    /// The highest level whose formats may be written. An external etcd has no floor, so there the switch decides.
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
