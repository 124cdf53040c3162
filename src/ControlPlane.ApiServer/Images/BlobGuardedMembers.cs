using ControlPlane.Replica;

namespace ControlPlane.ApiServer.Images;

/// <summary>Rejects the membership changes that would leave image blobs on too few servers (ADR 104).</summary>
internal sealed class BlobGuardedMembers(IMemberOperations inner, ImageRegistry registry, TimeProvider time)
    : IMemberOperations
{
    // A census makes the servers fetch what they lack, so a removal waits for small gaps to close.
    private static readonly TimeSpan RemovalWait = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan CensusInterval = TimeSpan.FromMilliseconds(500);

    // Two removals that passed on the same census could together discard all copies.
    private readonly SemaphoreSlim _changing = new(1);

    public MemberState State => inner.State;

    public Task<MembershipOutcome> PromoteAsync(MemberId member, CancellationToken cancellationToken) => ChangeAsync(
        member, inner.PromoteAsync, TimeSpan.Zero, MembershipProblem.LearnerNotReady,
        (census, status) => status.Role == MemberRole.Learner ? census.ObjectionToPromoting(status) : null,
        cancellationToken);

    public Task<MembershipOutcome> RemoveAsync(MemberId member, CancellationToken cancellationToken) => ChangeAsync(
        member, inner.RemoveAsync, RemovalWait, MembershipProblem.WouldLoseData,
        (census, status) => census.ObjectionToRemoving(status), cancellationToken);

    public Task<MembershipOutcome> AddLearnerAsync(
        string? name, string peerAddress, CancellationToken cancellationToken) =>
        inner.AddLearnerAsync(name, peerAddress, cancellationToken);

    public Task<MembershipOutcome> UpdateAddressAsync(
        MemberId member, string peerAddress, CancellationToken cancellationToken) =>
        inner.UpdateAddressAsync(member, peerAddress, cancellationToken);

    public Task<MembershipOutcome> MoveLeaderAsync(MemberId? target, CancellationToken cancellationToken) =>
        inner.MoveLeaderAsync(target, cancellationToken);

    public Task WriteSnapshotAsync(Stream destination, CancellationToken cancellationToken) =>
        inner.WriteSnapshotAsync(destination, cancellationToken);

    private async Task<MembershipOutcome> ChangeAsync(
        MemberId member, Func<MemberId, CancellationToken, Task<MembershipOutcome>> change, TimeSpan wait,
        MembershipProblem problem, Func<BlobCensus, MemberStatus, string?> objectionOf,
        CancellationToken cancellationToken)
    {
        await _changing.WaitAsync(cancellationToken);
        try
        {
            var started = time.GetTimestamp();
            while (true)
            {
                var census = await registry.TakeCensusAsync(isForChange: true, cancellationToken);
                if (census.Members.FirstOrDefault(one => one.Id == member) is not { } status
                    || objectionOf(census, status) is not { } objection)
                {
                    return await change(member, cancellationToken);
                }

                if (time.GetElapsedTime(started) >= wait)
                {
                    return new MembershipOutcome.Rejected(
                        problem, $"{objection}. --force skips this check");
                }

                await Task.Delay(CensusInterval, time, cancellationToken);
            }
        }
        catch (StoreUnavailableException unavailable)
        {
            return new MembershipOutcome.Rejected(MembershipProblem.NoLeader, unavailable.Message);
        }
        finally
        {
            _changing.Release();
        }
    }
}
