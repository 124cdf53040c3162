using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Status;

/// <summary>
/// Selects the pending pods whose messages are kept up to date. A reason can change with every pod that finishes, and
/// rewriting a whole backlog each time would never end. Valid until the state changes.
/// </summary>
internal sealed class BacklogFronts(ClusterState state)
{
    // Of each queue's alike pods, with a gang counted as one.
    private const int FrontCount = 25;

    private readonly Dictionary<PodQueue, HashSet<object>> _fronts = [];

    /// <summary>Ends the reason of a pod that <see cref="IsBehind"/>.</summary>
    public static string Note { get; } =
        $"At least {FrontCount} such pods of its queue are ahead of it, and only their messages are updated.";

    public bool IsBehind(ScheduledPod pod)
    {
        if (pod.NodeName is not null || pod.Queue.Classes.GetValueOrDefault(pod.Class) <= FrontCount) return false;
        // Turns do not affect a pod that is too large for every node, or that none admits.
        if (!pod.Class.FitsEmptyNode(state.Nodes)) return false;
        if (!_fronts.TryGetValue(pod.Queue, out var front)) _fronts.Add(pod.Queue, front = FrontOf(pod.Queue));
        return !front.Contains(pod.Unit.Identity);
    }

    private static HashSet<object> FrontOf(PodQueue queue) =>
    [
        .. queue.Turns.Order(queue.Waiting).GroupBy(pod => pod.Class)
            .SelectMany(alike => alike.Select(pod => pod.Unit.Identity).Distinct().Take(FrontCount)),
    ];
}
