using System.Diagnostics;

namespace ControlPlane.TraceReplay;

/// <summary>The result of one fill simulation.</summary>
/// <param name="At100">The allocated fraction of the cluster when requests reach 100% of its capacity.</param>
/// <param name="At130">The allocated fraction when requests reach 130%.</param>
/// <param name="Fragmentation">The fraction that is idle at the end on nodes where the next pod does not fit.</param>
/// <param name="Granted">The fraction of each team's demand that was placed.</param>
/// <param name="OvertakenMax">The maximum number of later pods that were placed before any one pod.</param>
internal sealed record FillResult(double At100, double At130, double Fragmentation,
    IReadOnlyDictionary<string, double> Granted, int OvertakenMax, int DecisionCount, TimeSpan Duration);

/// <summary>
/// Fills an empty cluster one pod at a time. Pods never finish, move or retry, and every pod that fits is placed.
/// </summary>
/// <remarks>
/// Follows the method of "Beware of Fragmentation", Weng et al., USENIX ATC 2023. Measures GPUs or, if there are none,
/// the scarcer of CPU and memory.
/// </remarks>
internal sealed class FillSimulation
{
    private const double FinalDemand = 1.3;

    private readonly Trace _trace;
    private readonly TraceCluster _cluster;
    private readonly double[] _requested = new double[3];
    private readonly double[] _used = new double[3];
    private readonly SortedDictionary<string, (double Asked, double Used)> _teams = new(StringComparer.Ordinal);
    private double _at100 = -1;
    private int _decisionCount;

    private FillSimulation(Trace trace, PackingPolicy rule)
    {
        _trace = trace;
        _cluster = new(trace.Nodes, rule);
    }

    /// <param name="seed">Determines the arrival order.</param>
    /// <param name="windowMax">
    /// The number of badly packing pods that can be deferred before the oldest is placed. A deferred pod counts as
    /// requested when it is placed. 0 disables deferral.
    /// </param>
    /// <exception cref="TraceException">The pods request none of the measured resource.</exception>
    public static FillResult Run(Trace trace, PackingPolicy rule, int seed, int windowMax)
    {
        var simulation = new FillSimulation(trace, rule);
        simulation._cluster.RequireDemand(trace.Pods);
        return simulation.Run(Arrivals.Of(trace.Pods, seed), windowMax);
    }

    private FillResult Run(IEnumerable<TracePod> arrivals, int windowMax)
    {
        var start = Stopwatch.GetTimestamp();
        var waiting = new Queue<(TracePod Pod, int Arrival)>();
        var arrived = new double[3];
        var arrivalCount = 0;
        var overtakenMax = 0;
        foreach (var pod in arrivals)
        {
            arrivalCount++;
            Add(arrived, _cluster.FractionsOf(pod));
            if (_cluster.Arrive(pod) && windowMax > 0) waiting.Enqueue((pod, arrivalCount));
            else Place(pod);
            if (waiting.Count > windowMax) PlaceOldest();
            if (Measured(arrived) >= FinalDemand) break;
        }

        while (waiting.Count > 0) PlaceOldest();
        var duration = Stopwatch.GetElapsedTime(start);
        var fullerOfCpuAndMemory = _used[0] >= _used[1] ? 0 : 1;
        var resource = _cluster.HasGpus ? 2 : fullerOfCpuAndMemory;
        return new(_at100, Measured(_used), _cluster.FragmentationOf(_trace.Pods, resource),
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
        var parts = _cluster.FractionsOf(pod);
        var isPlaced = _cluster.Place(pod) is not null;
        Add(_requested, parts);
        if (isPlaced) Add(_used, parts);
        var team = _teams.GetValueOrDefault(pod.Team);
        _teams[pod.Team] = (team.Asked + Measured(parts), team.Used + (isPlaced ? Measured(parts) : 0));
        if (_at100 < 0 && Measured(_requested) >= 1) _at100 = Measured(_used);
    }

    private double Measured(double[] parts) => _cluster.HasGpus ? parts[2] : Math.Max(parts[0], parts[1]);

    private static void Add(double[] sums, double[] parts)
    {
        for (var index = 0; index < sums.Length; index++) sums[index] += parts[index];
    }
}
