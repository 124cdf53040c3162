namespace ControlPlane.Raft.Elections;

/// <summary>
/// A pending leadership transfer to <paramref name="target"/>. Proposals are rejected until it succeeds or is aborted
/// after an election timeout.
/// </summary>
internal sealed class LeadershipTransfer(ReplicaId target, int timeoutTicks)
{
    private int _elapsed;

    public ReplicaId Target { get; } = target;

    /// <summary>True once the transfer has timed out.</summary>
    public bool IsExpired => _elapsed >= timeoutTicks;

    public void Tick() => _elapsed++;
}
