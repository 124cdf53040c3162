namespace ControlPlane.Wal.Logs;

/// <summary>The Raft state that must be durable before a member responds to messages.</summary>
/// <param name="Term">The latest term seen.</param>
/// <param name="Vote">The member voted for in that term, or 0 for none.</param>
/// <param name="Commit">An index known to be committed. May lag behind the actual commit index.</param>
public readonly record struct HardState(ulong Term, ulong Vote, ulong Commit)
{
    public static readonly HardState Zero = new(0, 0, 0);
}
