using System.Buffers.Binary;
using ControlPlane.Raft;
using ControlPlane.Replica.Core;
using ControlPlane.Replica.Messages;

namespace ControlPlane.Replica.Hosting;

/// <summary>Posts operator requests to the replica loop and waits for their outcome. Thread-safe.</summary>
/// <param name="post">Enqueues an input. Returns false if the member is stopping.</param>
internal sealed class MemberOperations(
    Func<ReplicaInput, CancellationToken, ValueTask<bool>> post, IReplicatedStore store, Guid clusterId)
{
    /// <summary>The cluster ID reduced to 63 bits, so that it fits a signed integer in other software.</summary>
    public ulong ClusterId { get; } = BinaryPrimitives.ReadUInt64BigEndian(clusterId.ToByteArray(bigEndian: true)) >> 1;

    /// <exception cref="FormatException">The name or address is invalid.</exception>
    public Task<MembershipOutcome> AddLearnerAsync(
        string? name, string peerAddress, CancellationToken cancellationToken)
    {
        if (name is not null) PeerAddress.CheckName(name);
        PeerAddress.CheckReachable(peerAddress);
        return ChangeAsync(new MembershipRequest.AddLearner(name, peerAddress), cancellationToken);
    }

    public Task<MembershipOutcome> PromoteAsync(MemberId member, CancellationToken cancellationToken) =>
        ChangeAsync(new MembershipRequest.Promote(new ReplicaId(member.Value)), cancellationToken);

    public Task<MembershipOutcome> RemoveAsync(MemberId member, CancellationToken cancellationToken) =>
        ChangeAsync(new MembershipRequest.Remove(new ReplicaId(member.Value)), cancellationToken);

    /// <exception cref="FormatException">The address is invalid.</exception>
    public Task<MembershipOutcome> UpdateAddressAsync(
        MemberId member, string peerAddress, CancellationToken cancellationToken)
    {
        PeerAddress.CheckReachable(peerAddress);
        return ChangeAsync(
            new MembershipRequest.UpdateAddress(new ReplicaId(member.Value), peerAddress), cancellationToken);
    }

    public Task<MembershipOutcome> MoveLeaderAsync(MemberId? target, CancellationToken cancellationToken) =>
        ChangeAsync(
            new MembershipRequest.MoveLeader(target is { } wanted ? new ReplicaId(wanted.Value) : null),
            cancellationToken);

    /// <exception cref="StoreUnavailableException">
    /// No quorum confirmed the leader in time, or the member is stopping.
    /// </exception>
    public async Task WriteSnapshotAsync(Stream destination, StoreEncryption keys, CancellationToken cancellationToken)
    {
        // After a linearizable read, the state includes every write acknowledged before it.
        await store.ReadAsync(cancellationToken);
        var completion = new TaskCompletionSource<ReplicaImage?>(TaskCreationOptions.RunContinuationsAsynchronously);
        if (!await post(new ReplicaInput.CaptureImage(completion.SetResult), cancellationToken))
        {
            throw new StoreUnavailableException("the member is stopping");
        }

        var image = await completion.Task.WaitAsync(cancellationToken)
            ?? throw new StoreUnavailableException("the member is stopping");
        await SnapshotArchive.WriteAsync(image, clusterId, keys, destination, cancellationToken);
    }

    private async Task<MembershipOutcome> ChangeAsync(MembershipRequest request, CancellationToken cancellationToken)
    {
        var completion = new TaskCompletionSource<MembershipOutcome>(
            TaskCreationOptions.RunContinuationsAsynchronously);
        if (!await post(new ReplicaInput.ChangeMembers(request, completion.SetResult), cancellationToken))
        {
            return new MembershipOutcome.Rejected(MembershipProblem.NoLeader, "the member is stopping");
        }

        return await completion.Task.WaitAsync(cancellationToken);
    }
}
