using ControlPlane.Raft.Membership;

namespace ControlPlane.Raft.Entries;

public enum EntryKind : byte
{
    /// <summary>The empty entry that starts a leader's term. Committing it commits all earlier entries.</summary>
    NoOp = 0,

    /// <summary>A command for the state machine.</summary>
    Command = 1,

    /// <summary>
    /// A configuration change. It takes effect on each member as soon as it is appended to that member's log.
    /// </summary>
    Configuration = 2,
}

/// <summary>
/// An immutable entry of the replicated log. Its bytes are shared with the log, the store and messages, and must not be
/// modified.
/// </summary>
/// <param name="Term">The term of the leader that created it.</param>
/// <param name="Index">
/// Its position in the log. Together with <paramref name="Term"/> it uniquely identifies the entry.
/// </param>
/// <param name="Kind">A no-op, a command or a configuration.</param>
/// <param name="Data">The encoded command. Empty for other kinds.</param>
/// <param name="Configuration">The configuration. Null for other kinds.</param>
public sealed record Entry(
    Term Term, LogIndex Index, EntryKind Kind, ReadOnlyMemory<byte> Data, Configuration? Configuration = null)
{
    // The per-entry overhead in a frame or in memory. Used only for limits, so it need not be exact.
    private const int OverheadBytes = 48;

    /// <summary>The size that counts against limits: the data plus a fixed overhead.</summary>
    public int SizeBytes => Data.Length + OverheadBytes;

    public override string ToString() => $"{Term}/{Index}";
}
