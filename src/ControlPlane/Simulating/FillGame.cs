using System.Diagnostics;

namespace ControlPlane.Simulating;

/// <summary>The result of one game.</summary>
/// <param name="At100">The part of the cluster that pods hold when as much as it has was asked for.</param>
/// <param name="At130">The same when 1.3 times as much was asked for.</param>
/// <param name="Fragmentation">The part that is idle at the end on nodes where the next pod does not fit.</param>
/// <param name="Granted">By team, the part of its demand that got room.</param>
/// <param name="OvertakenMax">The most pods that came after one and chose before it.</param>
internal sealed record FillResult(double At100, double At130, double Fragmentation,
    IReadOnlyDictionary<string, double> Granted, int OvertakenMax, int DecisionCount, TimeSpan Duration);

/// <summary>Fills an empty cluster pod by pod. No pod ends, moves, or is tried twice; each that fits is
/// placed.</summary>
/// <remarks>The game of "Beware of Fragmentation", Weng et al., USENIX ATC 2023. It counts GPUs, or where there are
/// none the scarcer of CPU and memory.</remarks>
internal sealed class FillGame
{
    private const double End = 1.3;

    private readonly Trace _trace;
    private readonly TraceCluster _cluster;
    private readonly double[] _asked = new double[3];
    private readonly double[] _used = new double[3];
    private readonly SortedDictionary<string, (double Asked, double Used)> _teams = new(StringComparer.Ordinal);
    private double _at100 = -1;
    private int _decisionCount;

    private FillGame(Trace trace, PackingRule rule) => (_trace, _cluster) = (trace, new(trace.Nodes, rule));

    /// <param name="seed">Gives the order of arrival.</param>
    /// <param name="windowMax">Pods that fit badly beside others wait until so many do; then the oldest chooses. What
    /// waits counts as asked for when it chooses. 0: no pod waits.</param>
    /// <exception cref="CommandException">The pods ask for nothing that is counted.</exception>
    public static FillResult Play(Trace trace, PackingRule rule, int seed, int windowMax)
    {
        var game = new FillGame(trace, rule);
        game._cluster.RequireDemand(trace.Pods);
        return game.Play(Arrivals.Of(trace.Pods, seed), windowMax);
    }

    private FillResult Play(IEnumerable<TracePod> arrivals, int windowMax)
    {
        var start = Stopwatch.GetTimestamp();
        var waiting = new Queue<(TracePod Pod, int Arrival)>();
        var arrived = new double[3];
        var (arrivalCount, overtakenMax) = (0, 0);
        foreach (var pod in arrivals)
        {
            arrivalCount++;
            Add(arrived, _cluster.PartsOf(pod));
            if (_cluster.Arrive(pod) && windowMax > 0) waiting.Enqueue((pod, arrivalCount));
            else Place(pod);
            if (waiting.Count > windowMax) PlaceOldest();
            if (Counted(arrived) >= End) break;
        }

        while (waiting.Count > 0) PlaceOldest();
        var duration = Stopwatch.GetElapsedTime(start);
        var resource = _cluster.HasGpus ? 2 : _used[0] >= _used[1] ? 0 : 1;
        return new(_at100, Counted(_used), _cluster.FragmentationOf(_trace.Pods, resource),
            _teams.Where(team => team.Value.Asked > 0)
                .ToDictionary(team => team.Key, team => team.Value.Used / team.Value.Asked),
            overtakenMax, _decisionCount, duration);

        void PlaceOldest()
        {
            var (pod, arrival) = waiting.Dequeue();
            overtakenMax = Math.Max(overtakenMax, arrivalCount - arrival - waiting.Count);
            Place(pod);
        }
    }

    private void Place(TracePod pod)
    {
        _decisionCount++;
        var parts = _cluster.PartsOf(pod);
        var isPlaced = _cluster.Place(pod) is not null;
        Add(_asked, parts);
        if (isPlaced) Add(_used, parts);
        var team = _teams.GetValueOrDefault(pod.Team);
        _teams[pod.Team] = (team.Asked + Counted(parts), team.Used + (isPlaced ? Counted(parts) : 0));
        if (_at100 < 0 && Counted(_asked) >= 1) _at100 = Counted(_used);
    }

    private double Counted(double[] parts) => _cluster.HasGpus ? parts[2] : Math.Max(parts[0], parts[1]);

    private static void Add(double[] sums, double[] parts)
    {
        for (var index = 0; index < sums.Length; index++) sums[index] += parts[index];
    }
}
