using ControlPlane.Scheduler.Queues;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Controllers.Scheduling.State;

/// <summary>Adds what queues hold to their <see cref="PastUsage"/> as time passes.</summary>
internal sealed class UsageMeter(ClusterState state)
{
    public static readonly TimeSpan DefaultHalfLife = TimeSpan.FromHours(24);

    // A sample visits every queue, and a busy loop runs thousands of rounds a second.
    private static readonly TimeSpan SampleInterval = TimeSpan.FromMilliseconds(100);

    private readonly HashSet<(QueueNode Queue, int Resource)> _waiting = [];
    private TimeSpan? _sampledAt;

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

        FindWaiting();
        tree.Past.LimitCredit(_waiting);
    }

    private void FindWaiting()
    {
        _waiting.Clear();
        foreach (var queue in state.Queues.All)
        {
            foreach (var wanted in queue.Classes.Keys) AddIfPossible(queue.Node, wanted);
        }

        foreach (var framework in state.Frameworks.All.Where(framework => framework.WantedCount > 0))
        {
            AddIfPossible(state.Queues.Of(framework.Name.Namespace!).Node, framework.Unit);
        }

        foreach (var pod in state.Reserving) Add(pod.Queue.Node, pod.Class);
    }

    // A turn would not help a pod that fits no node, or that a limit holds back.
    private void AddIfPossible(QueueNode? queue, PodClass wanted)
    {
        if (queue is null || state.Queues.Tree.FindExceededLimit(queue, wanted.Requests) is not null) return;
        if (wanted.FitsEmptyNode(state.Nodes)) Add(queue, wanted);
    }

    private void Add(QueueNode? queue, PodClass wanted)
    {
        foreach (var (resource, amount) in wanted.Requests)
        {
            var node = amount > 0 ? queue : null;
            while (node is not null && _waiting.Add((node, resource))) node = node.Parent;
        }
    }
}
