using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.Replica;

/// <summary>
/// The store as the API server uses it: proposals, reads, change notifications and leadership. Implemented by
/// <c>ReplicaHost</c> for the embedded store and by <c>EtcdStore</c> for an external etcd.
/// </summary>
public interface IReplicatedStore
{
    /// <summary>
    /// The latest state applied on this member, which may lag behind the leader. Costs one volatile read.
    /// </summary>
    StoreView Latest { get; }

    /// <summary>
    /// Performs a linearizable read (ReadIndex): the result includes every write acknowledged before the call.
    /// </summary>
    /// <exception cref="StoreUnavailableException">No quorum confirmed leadership in time.</exception>
    ValueTask<StoreView> ReadAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Proposes a command, forwarding it to the leader if necessary. Completes when the command is committed and
    /// applied on this member, is rejected, or has an unknown outcome.
    /// </summary>
    Task<ProposalOutcome> ProposeAsync(Command command, CancellationToken cancellationToken);

    /// <summary>
    /// Proposes a transaction or batch that is committed before the next leader's first read, or never. It is rejected
    /// unless this member is the leader of <paramref name="term"/>.
    /// </summary>
    Task<ProposalOutcome> ProposeInTermAsync(Command command, long term, CancellationToken cancellationToken);

    /// <summary>
    /// Completes when <see cref="Latest"/> has a revision above <paramref name="after"/>, immediately if it already
    /// does.
    /// </summary>
    ValueTask WaitForChangeAsync(Revision after, CancellationToken cancellationToken);

    /// <summary>
    /// Returns a lease's remaining TTL by this member's count, which is never less than the leader's, or null if the
    /// lease does not exist here. Propose <see cref="RenewLeases"/> to renew it. The leader revokes expired leases.
    /// Thread-safe.
    /// </summary>
    TimeSpan? LeaseRemaining(LeaseId lease);

    /// <summary>This member's view of the leader. Costs one volatile read.</summary>
    Leadership Leadership { get; }

    /// <summary>Completes with the current leadership once it differs from <paramref name="seen"/>.</summary>
    ValueTask<Leadership> WaitForLeadershipChangeAsync(Leadership seen, CancellationToken cancellationToken);

    /// <summary>This member's view of the cluster members.</summary>
    IReadOnlyList<MemberStatus> Members { get; }

    /// <summary>Lets this member write one more segment of its log although its disk is full.</summary>
    void PermitReserve()
    {
        // Only the embedded store has a disk.
    }
}
