using ControlPlane.Placement.Queues;
using ControlPlane.Scheduling.Holds;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Usage;

/// <summary>Adds what queues hold to their <see cref="PastUsage"/> as time passes.</summary>
internal sealed class UsageMeter(ClusterState state)
{
    // Limiting the credit visits every pending pod. In between, an idle queue gains at most 5% more than its bound.
    private const int LimitsPerHalfLife = 500;

    // A sample visits every queue, and a busy loop runs thousands of rounds a second.
    private static readonly TimeSpan SampleInterval = TimeSpan.FromMilliseconds(100);

    private TimeSpan? _sampledAt;
    private TimeSpan? _limitedAt;

    /// <summary>Accounts for the time since the last sample. Call it before applying the changes since then.</summary>
    public void Sample(TimeSpan uptime, DateTimeOffset now)
    {
        var elapsed = uptime - _sampledAt;
        if (elapsed < SampleInterval) return;
        _sampledAt = uptime;
        state.Usage.Now = now;
        var tree = state.Queues.Tree;
        if (elapsed is null || tree.All.Count < 2) return;
        var retained = state.Usage.RetainedAfter(elapsed.Value);
        tree.Past.Advance(retained);
        ReservedCapacity.RefundUncollected(state, 1 - retained);
        if (uptime - _limitedAt < state.Usage.HalfLife / LimitsPerHalfLife) return;
        _limitedAt = uptime;
        tree.Past.LimitCredit(WaitingQueues.In(state));
    }
}
