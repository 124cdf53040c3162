using ControlPlane.Raft.Messages;
using ControlPlane.Wal.Snapshots;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Replica.Peers;

/// <summary>
/// Sends one snapshot to one member over dedicated connections, so that heartbeats and appends are not blocked. After a
/// connection failure it reconnects and resumes at the receiver's offset. The open file stays readable even if newer
/// snapshots replace it.
/// </summary>
/// <param name="connect">Opens a snapshot connection.</param>
internal sealed class SnapshotSender(
    InstallSnapshot message, SnapshotReader snapshot, Func<CancellationToken, Task<Stream>> connect, TimeProvider time,
    ILogger logger)
{
    // The limit on consecutive attempts without progress. After that, the Raft core starts over with the latest
    // snapshot.
    private const int StalledAttemptsMax = 4;

    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(500);

    private long _confirmedOffset;

    /// <summary>Returns true once the receiver confirms that the snapshot is complete and durable.</summary>
    public async Task<bool> RunAsync(CancellationToken cancellationToken)
    {
        var stalledAttempts = 0;
        while (stalledAttempts < StalledAttemptsMax)
        {
            var before = _confirmedOffset;
            try
            {
                await AttemptAsync(cancellationToken);
                return true;
            }
            catch (Exception problem) when (problem is IOException or InvalidDataException
                or OperationCanceledException)
            {
                if (cancellationToken.IsCancellationRequested) return false;
                logger.LogWarning(
                    "snapshot for peer {Peer}: {Problem}; {Arrived} of {Length} bytes have arrived", message.To,
                    problem.Message, _confirmedOffset, snapshot.FileLength);
                if (problem is RejectedException) return false;
            }

            stalledAttempts = _confirmedOffset > before ? 0 : stalledAttempts + 1;
            await PauseAsync(cancellationToken);
        }

        return false;
    }

    private async Task PauseAsync(CancellationToken cancellationToken)
    {
        try
        {
            await Task.Delay(RetryDelay, time, cancellationToken);
        }
        catch (OperationCanceledException)
        {
            // The next attempt observes the cancellation.
            return;
        }
    }

    private async Task AttemptAsync(CancellationToken cancellationToken)
    {
        await using var stream = await ConnectAsync(cancellationToken);
        // Only the receiver's offset proves progress. Bytes written to the socket may be lost.
        await SnapshotTransfer.SendAsync(
            stream, message, snapshot, offset =>
                _confirmedOffset = Math.Max(_confirmedOffset, offset), cancellationToken);
    }

    private async Task<Stream> ConnectAsync(CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(ConnectTimeout);
        return await connect(timeout.Token);
    }
}
