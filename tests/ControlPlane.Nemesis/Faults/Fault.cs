namespace ControlPlane.Nemesis.Faults;

/// <summary>An injected fault.</summary>
/// <param name="Span">The time until it is healed.</param>
internal abstract record Fault(TimeSpan Span)
{
    /// <summary>
    /// Kills members with <c>kill -9</c> and restarts them after <see cref="Fault.Span"/>, one by one if
    /// <paramref name="IsStaggered"/>.
    /// </summary>
    public sealed record Kill(IReadOnlyList<int> Members, TimeSpan Span, bool IsStaggered = false) : Fault(Span);

    /// <summary>Black-holes a member's links and then kills it, so that its peers see no connection close.</summary>
    public sealed record Vanish(int Member, TimeSpan Span) : Fault(Span);

    public sealed record Pause(IReadOnlyList<int> Members, TimeSpan Span) : Fault(Span);

    /// <summary>Resets and rejects connections between two members.</summary>
    public sealed record Cut(int One, int Other, TimeSpan Span) : Fault(Span);

    /// <summary>Drops all traffic between two sides without closing connections.</summary>
    public sealed record Partition(IReadOnlyList<int> OneSide, TimeSpan Span) : Fault(Span);

    /// <summary>
    /// Drops a member's outgoing traffic if <paramref name="IsMute"/>, and otherwise its incoming traffic.
    /// </summary>
    public sealed record OneWay(int Member, bool IsMute, TimeSpan Span) : Fault(Span);

    /// <summary>Delays and throttles traffic to and from these members.</summary>
    public sealed record Slow(IReadOnlyList<int> Members, TimeSpan Delay, int BytesPerSecond, TimeSpan Span)
        : Fault(Span);

    /// <summary>Resets all peer connections at the start and again at the end.</summary>
    public sealed record Flap(TimeSpan Span) : Fault(Span);

    public sealed record SlowSync(IReadOnlyList<int> Members, TimeSpan Delay, TimeSpan Span) : Fault(Span);

    /// <summary>Fails file writes with ENOSPC. A member that exits is restarted once there is space.</summary>
    public sealed record FullDisk(int Member, TimeSpan Span) : Fault(Span);

    /// <summary>Fails every fsync with EIO. The member must exit, and is then restarted.</summary>
    public sealed record FailedSync(int Member, TimeSpan Span) : Fault(Span);

    public sealed record ClockJump(int Member, TimeSpan Offset, TimeSpan Span) : Fault(Span);

    /// <summary>Requests a leadership transfer.</summary>
    public sealed record MoveLeader(int Target) : Fault(TimeSpan.Zero);

    /// <summary>Compacts history to slightly before the latest revision.</summary>
    public sealed record Compact() : Fault(TimeSpan.Zero);

    /// <summary>
    /// Partitions a member until its peers have compacted the log that it needs. The resulting snapshot transfer runs
    /// over slow links that break once.
    /// </summary>
    public sealed record LateSnapshot(int Member, TimeSpan Span) : Fault(Span);

    /// <summary>
    /// Adds and promotes a spare member, and then removes and wipes the given one, which becomes the next spare.
    /// </summary>
    public sealed record Replace(int Member) : Fault(TimeSpan.Zero);

    /// <summary>Returns true if a quorum stays running and connected during this fault.</summary>
    public bool KeepsMajority(int memberCount) => this switch
    {
        Kill kill => Fits(kill.Members.Count, memberCount),
        Pause pause => Fits(pause.Members.Count, memberCount),
        SlowSync slow => Fits(slow.Members.Count, memberCount),
        Slow slow => Fits(slow.Members.Count, memberCount),
        _ => true,
    };

    private static bool Fits(int victimCount, int memberCount) => victimCount < (memberCount + 1) / 2;
}
