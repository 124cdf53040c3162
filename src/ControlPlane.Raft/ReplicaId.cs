namespace ControlPlane.Raft;

/// <summary>The ID of a Raft member. Never 0, and never reused within a cluster.</summary>
public readonly record struct ReplicaId(ulong Value) : IComparable<ReplicaId>
{
    public int CompareTo(ReplicaId other) => Value.CompareTo(other.Value);

    public override string ToString() => Value.ToString("x");
}
