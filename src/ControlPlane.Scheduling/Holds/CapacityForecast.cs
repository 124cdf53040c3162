using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Holds;

/// <summary>Computes by when time limits free capacity. Valid until a pod starts or exits.</summary>
internal sealed class CapacityForecast(ClusterState state)
{
    private const int WholeGpuMilli = 1000;

    private static readonly DateTimeOffset Never = DateTimeOffset.MaxValue;
    private static readonly DateTimeOffset Already = DateTimeOffset.MinValue;

    private readonly Dictionary<int, List<Exit>> _exitsOn = [];
    private readonly Dictionary<int, long?> _fragmentedOn = [];

    /// <summary>Returns the latest start of the reservation's holder, or null if limits do not determine one.</summary>
    public DateTimeOffset? StartOfHolder()
    {
        if (state.Reserving.FirstOrDefault()?.Queue.Node is not { } queue) return null;
        var start = WithinLimitsBy(queue);
        foreach (var pod in state.Reserving)
        {
            var row = state.Nodes.RowOf(pod.NodeName!);
            if (row < 0 || start == Never) return null;
            start = Later(start, FreeBy(pod.Class, row, isAllocated: true));
        }

        return start == Never || start == Already ? null : start;
    }

    /// <summary>Returns a sort key for when one more such pod fits a node. An unknown time is the highest.</summary>
    public long RankOf(PodClass wanted, int row)
    {
        if (wanted.FitsOn(state.Nodes, row)) return Already.UtcTicks;
        return ExitsOn(row).Count == 0 ? Never.UtcTicks : FreeBy(wanted, row, isAllocated: false).UtcTicks;
    }

    private static DateTimeOffset Later(DateTimeOffset left, DateTimeOffset right) => left > right ? left : right;

    private static DateTimeOffset FreedBy(List<Exit> exits, int resource, Int128 missing)
    {
        foreach (var exit in exits)
        {
            missing -= NodeTable.AmountOf(exit.Class.Requests, resource);
            if (missing <= 0) return exit.Time;
        }

        return Never;
    }

    private DateTimeOffset FreeBy(PodClass wanted, int row, bool isAllocated)
    {
        var time = Already;
        foreach (var (resource, amount) in wanted.Requests)
        {
            if (amount == 0) continue;
            var missing = (Int128)(isAllocated ? 0 : amount) - state.Nodes.FreeOf(row, resource);
            if (state.Nodes.ResourceName(resource) == NodeTable.GpuName && FragmentedOn(row, resource) is { } held)
            {
                var lacksGpus = isAllocated
                    ? wanted.IsOvercommitted(state.Nodes, row)
                    : state.Nodes.UsableOf(row, new ResourceAmount(resource, amount)) < amount;
                if (lacksGpus) missing = held;
            }

            if (missing > 0) time = Later(time, FreedBy(ExitsOn(row), resource, missing));
        }

        return time;
    }

    // Freed fractions need not add up to a GPU, so on a node that has any, all pods with GPUs must exit. Returns what
    // they hold, or null for a node without fractions.
    private long? FragmentedOn(int row, int gpu)
    {
        if (_fragmentedOn.TryGetValue(row, out var known)) return known;
        var amounts = PodsOn(row).Select(pod => NodeTable.AmountOf(pod.Class.Requests, gpu));
        return _fragmentedOn[row] = amounts.Any(amount => amount % WholeGpuMilli != 0) ? amounts.Sum() : null;
    }

    private DateTimeOffset WithinLimitsBy(QueueNode queue)
    {
        var time = Already;
        var requested = ScheduledPod.RequestsOf(state.Reserving);
        foreach (var (limited, resource, excess) in state.Queues.Tree.ExcessOf(queue, requested))
        {
            // The queue's usage already includes the reservation.
            var missing = excess - NodeTable.AmountOf(requested, resource);
            if (missing <= 0) continue;
            var pods = state.Queues.All.Where(one => limited.Contains(one.Node)).SelectMany(one => one.Assigned);
            time = Later(time, FreedBy(ExitsOf(pods), resource, missing));
        }

        return time;
    }

    private IEnumerable<ScheduledPod> PodsOn(int row) =>
        state.PodsOn(state.Nodes.AttributesOf(row)!.Name).Where(pod => !pod.IsReserving);

    private List<Exit> ExitsOn(int row) =>
        _exitsOn.TryGetValue(row, out var known) ? known : _exitsOn[row] = ExitsOf(PodsOn(row));

    private List<Exit> ExitsOf(IEnumerable<ScheduledPod> pods)
    {
        var exits = new List<Exit>();
        foreach (var pod in pods)
        {
            if (!pod.IsReserving && TimeLimits.EndOf(pod, state.Usage.Now) is { } end) exits.Add(new(end, pod.Class));
        }

        exits.Sort((left, right) => left.Time.CompareTo(right.Time));
        return exits;
    }

    private readonly record struct Exit(DateTimeOffset Time, PodClass Class);
}
