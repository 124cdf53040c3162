using ControlPlane.Store;
using ControlPlane.Store.Commands;

namespace ControlPlane.Replica.Core;

/// <summary>
/// Compacts history periodically. Samples the revision over time, and proposes compaction to the revision from
/// <see cref="ReplicaCoreOptions.HistoryTicks"/> ago.
/// </summary>
/// <remarks>
/// Each member samples its own state, which is never ahead of the cluster's, so a new leader compacts late but never
/// early. History that exceeds its size limit is trimmed locally by each member.
/// </remarks>
internal sealed class AutoCompactor(ReplicaCoreOptions options) : ILeaderTask
{
    // The number of samples per retention period. History is therefore kept up to 10% longer than configured.
    private const int SamplesPerSpan = 10;

    private readonly Queue<(long Tick, Revision Revision)> _samples = new();
    private readonly long _sampleTicks = Math.Max(1, (options.HistoryTicks ?? 0) / SamplesPerSpan);
    private Revision _old;
    private long _nowTick;

    public Command? Tick(bool isLeading, bool isWaiting, ReplicaState state)
    {
        if (options.HistoryTicks is not { } historyTicks) return null;
        _nowTick++;
        if (_nowTick % _sampleTicks == 0) _samples.Enqueue((_nowTick, state.View.Revision));
        while (_samples.TryPeek(out var sample) && sample.Tick <= _nowTick - historyTicks)
        {
            _old = _samples.Dequeue().Revision;
        }

        return isLeading && !isWaiting && _old > state.View.CompactionFloor ? new Compact(_old) : null;
    }
}
