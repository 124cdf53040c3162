namespace ControlPlane.Replica;

/// <summary>
/// The public ID of a cluster member. Has the same value as the Raft core's <c>ReplicaId</c>, so that users of the
/// store need no reference to the core. Never 0, and never reused within a cluster.
/// </summary>
public readonly record struct MemberId(ulong Value)
{
    public override string ToString() => Value.ToString("x");
}
