namespace ControlPlane.Replica;

/// <summary>One member's view of the cluster's leader.</summary>
/// <param name="Self">This member.</param>
/// <param name="Leader">The leader, or null if none is known.</param>
/// <param name="Term">The latest term that this member has seen.</param>
/// <param name="IsReady">
/// True on a leader that has committed an entry of its own term, so that its state is up to date.
/// </param>
public sealed record Leadership(MemberId Self, MemberId? Leader, long Term, bool IsReady)
{
    public bool IsLeader => Leader == Self;
}

public enum MemberRole
{
    Leader,
    Follower,
    Learner,
}

/// <summary>A member's position on the address of the member that lists it (ADR 247).</summary>
public enum MoveState
{
    None,

    /// <summary>It has not accepted the new address yet. For the moved member itself, that is not recorded.</summary>
    Pending,

    /// <summary>It knows the member at another address.</summary>
    Contested,
}

/// <param name="Id">The member ID. Never reused.</param>
/// <param name="Name">The member name, such as <c>s1</c>.</param>
/// <param name="PeerAddress">The <c>host:port</c> for peer traffic.</param>
/// <param name="Role">The role as seen by this member.</param>
/// <param name="MatchIndex">
/// The last index known to match the leader's log. Null unless this member is the leader.
/// </param>
public sealed record MemberStatus(MemberId Id, string Name, string PeerAddress, MemberRole Role, long? MatchIndex)
{
    /// <summary>
    /// The ticks since the last message from that member, or since this member started if there was none.
    /// </summary>
    public long SilentTicks { get; init; }

    /// <summary>The time of the last message from that member if it is unreachable. Null if it is reachable.</summary>
    public DateTimeOffset? UnreachableSince { get; init; }

    /// <summary>
    /// True if that member is slow, and this one waits for it beyond the election timeout. That lasts seconds at most.
    /// </summary>
    public bool IsAwaited { get; init; }

    /// <summary>Whether the member has recently reported that it cannot write its log for lack of space.</summary>
    public bool IsDiskFull { get; init; }

    /// <summary>Whether its messages arrive, but its log does not advance or it cannot be dialed.</summary>
    public bool IsStalled { get; init; }

    /// <summary>Whether it is unreachable, and has last connected with an empty or reverted store.</summary>
    public bool HasLostData { get; init; }

    /// <summary>Why this member cannot connect to it, or null.</summary>
    public string? DialError { get; init; }

    /// <summary>What it thinks of this member's address.</summary>
    public MoveState Move { get; init; }

    /// <summary>False if the member was added but has never connected.</summary>
    public bool HasStarted { get; init; } = true;

    /// <summary>
    /// The version level that the member reported. Null if it has not connected since this member started.
    /// </summary>
    public int? VersionLevel { get; init; }
}
