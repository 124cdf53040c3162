using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Context;

namespace ControlPlane.ApiServer.Http;

/// <summary>
/// Lets an only server with a full disk accept a client's deletion, and the writes that follow from it. Heartbeats and
/// controllers must not open the log's reserve, or it would be used up before anyone comes to free space.
/// </summary>
internal static class FullDiskDeletion
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    // The blocked write is retried every second.
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <summary>If the reserve is used up, this returns late, and the write then reports the full disk.</summary>
    public static async Task PrepareAsync(PipelineContext context, Caller caller, CancellationToken stop)
    {
        var store = context.Store;
        if (!IsBlocked() || NodeScope.Of(caller) is not null) return;
        store.PermitReserve();
        await Poll.UntilAsync(() => Task.FromResult(!IsBlocked()), PollInterval, Timeout, context.Time, stop);

        bool IsBlocked() => store.Members is [{ IsDiskFull: true }];
    }
}
