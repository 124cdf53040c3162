using ControlPlane.Scheduler.Queues;

namespace ControlPlane.Scheduling.State;

/// <summary>Adds what queues hold to their <see cref="PastUsage"/> as time passes.</summary>
internal sealed class UsageMeter(ClusterState state)
{
    public static readonly TimeSpan DefaultHalfLife = TimeSpan.FromHours(24);

    // Limiting the credit visits every pending pod. In between, an idle queue gains at most 5% more than its bound.
    private const int LimitsPerHalfLife = 500;

    // A sample visits every queue, and a busy loop runs thousands of rounds a second.
    private static readonly TimeSpan SampleInterval = TimeSpan.FromMilliseconds(100);

    private TimeSpan? _sampledAt;
    private TimeSpan? _limitedAt;

    public TimeSpan HalfLife { get; set; } = DefaultHalfLife;

    /// <summary>The time of the last sample.</summary>
    public DateTimeOffset Now { get; private set; }

    /// <summary>Returns the weight that an average keeps after some time.</summary>
    public double RetainedAfter(TimeSpan elapsed) => Math.Pow(0.5, Math.Max(0, elapsed / HalfLife));

    /// <summary>Accounts for the time since the last sample. Call it before applying the changes since then.</summary>
    public void Sample(TimeSpan uptime, DateTimeOffset now)
    {
        var elapsed = uptime - _sampledAt;
        if (elapsed < SampleInterval) return;
        _sampledAt = uptime;
        Now = now;
        var tree = state.Queues.Tree;
        if (elapsed is null || tree.All.Count < 2) return;
        var retained = RetainedAfter(elapsed.Value);
        tree.Past.Advance(retained);
        // A reservation costs its queue what it keeps idle, and not what other pods still run on.
        if (state.Reserving.FirstOrDefault()?.Queue.Node is { } reserving)
        {
            foreach (var (resource, amount) in ReservedCapacity.UncollectedIn(state))
            {
                tree.Past.Refund(reserving, resource, (double)amount * (1 - retained));
            }
        }

        if (uptime - _limitedAt < HalfLife / LimitsPerHalfLife) return;
        _limitedAt = uptime;
        tree.Past.LimitCredit(WaitingQueues.In(state));
    }
}
