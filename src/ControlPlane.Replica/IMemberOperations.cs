using ControlPlane.Store;

namespace ControlPlane.Replica;

/// <summary>
/// Administrative operations on a cluster member. Any member accepts any call, and forwards leader-only operations to
/// the leader.
/// </summary>
public interface IMemberOperations
{
    /// <summary>This member's state. Costs one volatile read.</summary>
    MemberState State { get; }

    /// <summary>Adds a learner with a new, unique ID. Completes when the change is committed.</summary>
    /// <param name="name">
    /// The member name, unique in the cluster. Null if not yet known (with etcd clients, the name is set when the
    /// member starts).
    /// </param>
    /// <param name="peerAddress">The <c>host:port</c> for peer traffic, unique in the cluster.</param>
    /// <exception cref="FormatException">
    /// The name or address is invalid. The message describes the valid form.
    /// </exception>
    Task<MembershipOutcome> AddLearnerAsync(string? name, string peerAddress, CancellationToken cancellationToken);

    /// <summary>Promotes a learner to a voter, provided that its log has caught up with the leader's.</summary>
    Task<MembershipOutcome> PromoteAsync(MemberId member, CancellationToken cancellationToken);

    /// <summary>Removes a member permanently. Its ID is never reused.</summary>
    Task<MembershipOutcome> RemoveAsync(MemberId member, CancellationToken cancellationToken);

    /// <summary>Updates a member's peer address.</summary>
    /// <exception cref="FormatException">The address is invalid. The message describes the valid form.</exception>
    Task<MembershipOutcome> UpdateAddressAsync(
        MemberId member, string peerAddress, CancellationToken cancellationToken);

    /// <summary>
    /// Transfers leadership to <paramref name="target"/>, or to the most up-to-date voter if it is null. Completes when
    /// another member is the leader.
    /// </summary>
    Task<MembershipOutcome> MoveLeaderAsync(MemberId? target, CancellationToken cancellationToken);

    /// <summary>
    /// Writes a snapshot for <c>snapshot restore</c>. It includes every write acknowledged before the call.
    /// </summary>
    /// <exception cref="StoreUnavailableException">
    /// No quorum confirmed the leader in time. Nothing was written.
    /// </exception>
    Task WriteSnapshotAsync(Stream destination, CancellationToken cancellationToken);
}

/// <summary>The outcome of a membership change.</summary>
public closed record MembershipOutcome
{
    /// <param name="Member">The member after the change, or before it if it was removed.</param>
    public sealed record Done(MemberStatus Member) : MembershipOutcome;

    /// <summary>
    /// The change was rejected. <paramref name="Problem"/> is machine-readable, and <paramref name="Reason"/> states
    /// the cause and the remedy for the user.
    /// </summary>
    public sealed record Rejected(MembershipProblem Problem, string Reason) : MembershipOutcome;

    /// <summary>The change may or may not take effect. List the members before retrying.</summary>
    public sealed record Unknown(string Reason) : MembershipOutcome;
}

public enum MembershipProblem
{
    NoLeader,
    NoSuchMember,
    AddressInUse,
    NameInUse,

    /// <summary>Another change is in progress, or the leader has not yet committed an entry of its term.</summary>
    ChangeUnderWay,

    /// <summary>The learner has not caught up.</summary>
    LearnerNotReady,

    /// <summary>Only a learner can be promoted.</summary>
    NotALearner,

    /// <summary>The maximum number of learners is reached.</summary>
    TooManyLearners,

    /// <summary>The remaining voters could not form a quorum, or no voter would remain.</summary>
    WouldLoseQuorum,

    /// <summary>The transferee is not a voter, is unreachable, or did not take over in time.</summary>
    BadTransferee,

    /// <summary>Data outside the log, such as image blobs, would be left on too few members.</summary>
    WouldLoseData,
}

/// <summary>The local state of one member, for operators.</summary>
/// <param name="ClusterId">Equal on all members.</param>
/// <param name="Self">This member.</param>
/// <param name="Leadership">See <see cref="IReplicatedStore.Leadership"/>.</param>
/// <param name="LastIndex">The last index in this member's log.</param>
/// <param name="CommitIndex">The last index known to be committed.</param>
/// <param name="AppliedIndex">The last index applied to the store.</param>
/// <param name="IsLearner">True if this member does not vote.</param>
/// <param name="DiskSizeBytes">The combined size of the WAL and snapshots.</param>
/// <param name="LiveDataBytes">The size of the keys and values at the latest revision.</param>
/// <param name="QuotaBytes">The limit on live data.</param>
/// <param name="Alarms">
/// The cluster's active alarms (<c>no space</c>, <c>corrupt</c>), each with the member that raised it.
/// </param>
public sealed record MemberState(
    ulong ClusterId,
    MemberId Self,
    Leadership Leadership,
    long LastIndex,
    long CommitIndex,
    long AppliedIndex,
    bool IsLearner,
    long DiskSizeBytes,
    long LiveDataBytes,
    long QuotaBytes,
    IReadOnlyList<MemberAlarm> Alarms)
{
    /// <summary>
    /// The minimum version level that a member's binary must support. Raised once all members support a higher one, and
    /// never lowered.
    /// </summary>
    public int VersionFloor { get; init; }

    /// <summary>The full cluster ID. <see cref="ClusterId"/> is its 63-bit form.</summary>
    public Guid Cluster { get; init; }
}

/// <param name="Member">The member that raised the alarm.</param>
public sealed record MemberAlarm(MemberId Member, AlarmKind Kind);
