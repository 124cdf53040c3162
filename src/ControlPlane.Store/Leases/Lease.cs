namespace ControlPlane.Store.Leases;

/// <summary>
/// A TTL that keys can share. The store has no clock: each member counts down locally, and the leader proposes
/// <c>ExpireLeases</c> when the TTL has elapsed.
/// </summary>
/// <param name="Id">A nonzero ID chosen by the client that granted the lease.</param>
/// <param name="TimeToLiveSeconds">The positive TTL that each renewal restores.</param>
public sealed record Lease(LeaseId Id, long TimeToLiveSeconds)
{
    /// <summary>The maximum TTL (285 years). A key that should never expire needs no lease.</summary>
    public const long TimeToLiveSecondsMax = 9_000_000_000;

    /// <summary>The estimated memory per lease, in the store and in the member's expiry tracking.</summary>
    internal const int SizeBytes = 320;

    /// <summary>
    /// The remaining TTL at the last checkpoint, or the full TTL if there is none. A starting member counts down from
    /// this value.
    /// </summary>
    public long RemainingSeconds { get; init; } = TimeToLiveSeconds;

    /// <summary>
    /// The store-wide sequence number of this lease's last grant or renewal. An expiry applies only to the number that
    /// the leader observed.
    /// </summary>
    public long Renewal { get; init; }

    /// <summary>The lease's contribution to the state hash.</summary>
    internal ulong Hash => StateHashing.OfLease(Id, TimeToLiveSeconds, RemainingSeconds, Renewal);
}
