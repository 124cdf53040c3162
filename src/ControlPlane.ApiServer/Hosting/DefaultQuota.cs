using System.Text.Json.Nodes;
using ControlPlane.Api.Quantities;
using ControlPlane.ApiServer.Pki;
using ControlPlane.Replica;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>
/// Sets the store's quota from the memory of the smallest voter, unless a voter has <c>--quota</c> (ADR 271). Each
/// server publishes its memory, and the leader proposes the result, so all members switch at the same log entry.
/// </summary>
/// <param name="usedBytes">Returns what counts against the quota.</param>
internal sealed class DefaultQuota(
    IReplicatedStore store, long heapBytes, bool hasFlag, Func<long> usedBytes, ILogger logger)
{
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    // The rest is for the caches, history, streams and garbage, and for a second copy while a snapshot is installed.
    private const int HeapDivisor = 6;

    // With more data than this part of the heap, the store gets no space to grow.
    private const int CrowdedHeapDivisor = 3;

    // A quota that follows shrinking data changes only in such steps.
    private const long StepBytes = 8 << 20;

    private readonly KeyRecords _records = new(store, "memory");

    /// <summary>Returns the default quota. It exceeds 2 GiB only to keep an earlier, larger one.</summary>
    /// <param name="usedBytes">Called only if the quota would fall.</param>
    public static long For(long heapBytes, long currentBytes, Func<long> usedBytes)
    {
        var ceilingBytes = Math.Max(StoreState.DefaultQuotaBytes, currentBytes);
        var safeBytes = Math.Min(RoundUp(heapBytes / HeapDivisor), ceilingBytes);
        if (currentBytes <= safeBytes) return safeBytes;

        // Leave space, so that a cluster that is already larger keeps working, even with all data in one namespace.
        var storedBytes = usedBytes();
        var neededBytes = Math.Max(storedBytes, Math.Min(storedBytes / 2 * 3, heapBytes / CrowdedHeapDivisor));
        return Math.Clamp(RoundUp(neededBytes), safeBytes, currentBytes);
    }

    public async Task SyncAsync(CancellationToken cancellationToken)
    {
        var leadership = store.Leadership;
        if (leadership.Leader is null) return;
        try
        {
            var own = new JsonObject { ["heapBytes"] = heapBytes, ["hasFlag"] = hasFlag };
            await _records.PutAsync($"{leadership.Self}", own, cancellationToken);
        }
        catch (StoreUnavailableException)
        {
            // Expected during an election. The next round repeats it.
            return;
        }

        if (leadership is not { IsLeader: true, IsReady: true }) return;

        var voters = store.Members.Where(member => member.Role != MemberRole.Learner)
            .Select(member => _records.Find($"{member.Id}") as JsonObject).ToList();

        // A server of the previous release publishes nothing. It may have the flag, and would keep a lowered quota.
        if (hasFlag || voters.Exists(voter => voter is null || voter.Flag("hasFlag") == true)) return;
        var smallestBytes = voters.Min(voter => voter.Number("heapBytes")) ?? heapBytes;
        var currentBytes = store.Latest.QuotaBytes;
        var wantedBytes = For(smallestBytes, currentBytes, usedBytes);
        if (wantedBytes == currentBytes) return;
        if (await store.ProposeAsync(new SetQuota(wantedBytes), cancellationToken) is ProposalOutcome.Committed)
        {
            logger.LogInformation("the store's quota is {Quota}, since the smallest server has {Memory} for its heap",
                ByteSize.Format(wantedBytes), ByteSize.Format(smallestBytes));
        }
    }

    private static long RoundUp(long bytes) => Math.Max(1, (bytes + StepBytes - 1) / StepBytes) * StepBytes;
}
