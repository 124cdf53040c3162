namespace ControlPlane.Replica;

/// <summary>A store that knows the <see cref="VersionLevel"/> of all its servers. An external etcd does not.</summary>
public interface IVersionedStore
{
    /// <summary>The level that every member must support. It never decreases.</summary>
    int VersionFloor { get; }

    /// <summary>
    /// Returns the level to which the floor may rise once all members support it. The leader's loop calls it at each
    /// tick, so it must neither block nor throw.
    /// </summary>
    Func<int> AllowedLevel { get; set; }
}
