using System.Collections.Immutable;

namespace ControlPlane.Raft.Membership;

/// <summary>
/// A cluster member. The Raft core uses only the ID. The name and address are replicated with it so that members can
/// find each other.
/// </summary>
/// <param name="Id">Never reused.</param>
/// <param name="Name">The name given by the operator.</param>
/// <param name="PeerAddress"><c>host:port</c>.</param>
public sealed record Member(ReplicaId Id, string Name, string PeerAddress)
{
    /// <summary>
    /// The ID of the disk that holds the member's log, or 0 if it is not known yet. A member that returns with another
    /// disk has lost its votes and acknowledged entries.
    /// </summary>
    public ulong DiskId { get; init; }
}

/// <summary>The cluster membership: voters and non-voting learners. Stored in log entries and snapshots.</summary>
/// <param name="Voters">The members that form quorums.</param>
/// <param name="OutgoingVoters">
/// The old voters during joint consensus, when a majority of them is required too. Otherwise empty.
/// </param>
/// <param name="Learners">
/// Members that receive the log but do not count toward a quorum. A voter that is being demoted is listed here and
/// among the outgoing voters, and votes until the change completes.
/// </param>
public sealed record Configuration(
    ImmutableArray<Member> Voters, ImmutableArray<Member> OutgoingVoters, ImmutableArray<Member> Learners)
{
    /// <summary>
    /// The IDs of removed members, oldest first. They are never reused, and connections from them are rejected.
    /// </summary>
    public ImmutableArray<ReplicaId> Removed { get; init; } = [];

    /// <summary>
    /// The minimum version level that every member's binary must support. Raised once all members support a higher one,
    /// and never lowered. 0 in clusters that predate this field.
    /// </summary>
    public int VersionFloor { get; init; }

    public static Configuration Of(IEnumerable<Member> voters) => new([.. voters.OrderBy(voter => voter.Id)], [], []);

    /// <summary>All members that receive the log, without duplicates.</summary>
    public IEnumerable<Member> Members => OutgoingVoters.IsEmpty && Learners.IsEmpty
        ? Voters
        : Voters.Concat(OutgoingVoters).Concat(Learners).DistinctBy(member => member.Id);

    public bool IsVoter(ReplicaId id) =>
        Voters.Any(voter => voter.Id == id) || OutgoingVoters.Any(voter => voter.Id == id);

    /// <summary>
    /// True during joint consensus. Once this configuration is committed, the leader appends <see cref="AfterJoint"/>.
    /// </summary>
    public bool IsJoint => !OutgoingVoters.IsEmpty;

    /// <summary>The configuration after leaving joint consensus.</summary>
    public Configuration AfterJoint => this with { OutgoingVoters = [] };

    /// <summary>
    /// True if this is a valid target of a change: it is not joint, has a voter, and lists no duplicate or removed
    /// member.
    /// </summary>
    public bool IsValidTarget
    {
        get
        {
            var ids = Voters.Concat(Learners).Select(member => member.Id).ToList();
            return !IsJoint && !Voters.IsEmpty && ids.Distinct().Count() == ids.Count
                && ids.All(id => id.Value != 0 && !Removed.Contains(id));
        }
    }

    /// <summary>Returns true if <paramref name="id"/> is a quorum by itself.</summary>
    public bool IsSoleVoter(ReplicaId id) =>
        Voters.Length == 1 && Voters[0].Id == id && OutgoingVoters.All(voter => voter.Id == id);

    /// <summary>
    /// Returns true if at most one voter is added or removed, so that every majority of this configuration overlaps
    /// every majority of <paramref name="next"/> (thesis §4.1).
    /// </summary>
    public bool IsOneStepFrom(Configuration next)
    {
        if (!OutgoingVoters.IsEmpty || !next.OutgoingVoters.IsEmpty) return false;
        var present = Voters.Select(voter => voter.Id).ToHashSet();
        var future = next.Voters.Select(voter => voter.Id).ToHashSet();
        present.SymmetricExceptWith(future);
        return present.Count <= 1 && future.Count > 0;
    }
}
