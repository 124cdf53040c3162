using System.Collections.Immutable;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Constraints;
using ControlPlane.Placement.Packing;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;

namespace ControlPlane.TraceReplay;

/// <summary>The nodes of a trace in the scheduler's node table, initially empty.</summary>
internal sealed class TraceCluster
{
    // Traces have no per-node pod limit.
    private const int PodsMax = 1 << 20;

    private readonly NodeTable _table = new();
    private readonly NodePacking? _packing;
    private readonly QueueTree _queues;
    private readonly QueueNode _queue;
    private readonly Dictionary<TracePod, PodClass> _classes = [];
    private readonly int[] _resources;

    public TraceCluster(IEnumerable<TraceNode> nodes, PackingPolicy rule)
    {
        if (rule == PackingPolicy.Prices) _packing = new(_table);
        _resources = [.. new[] { "cpu", "memory", NodeTable.GpuName, "pods" }.Select(_table.ResourceId)];
        foreach (var node in nodes)
        {
            var labels = ImmutableDictionary<string, string>.Empty.Add(NodePacking.ModelLabel, node.Model);
            _table.Set(new(node.Name, labels, [], false),
                Amounts(node.CpuMilli, node.MemoryMib, node.GpuCount * 1000L, PodsMax));
        }

        _queues = new(_table, [new("all")]);
        _queue = _queues.Find("all")!;
    }

    /// <summary>
    /// Returns a pod's requests as fractions of the cluster's CPU, memory and GPUs. 0 for a resource that the cluster
    /// lacks.
    /// </summary>
    public double[] FractionsOf(TracePod pod) =>
    [
        FractionOf(pod.CpuMilli, _resources[0]), FractionOf(pod.MemoryMib << 20, _resources[1]),
        FractionOf(pod.GpuMilli, _resources[2]),
    ];

    /// <summary>Whether any node has GPUs.</summary>
    public bool HasGpus => _table.TotalOf(_resources[2]) > 0;

    /// <exception cref="TraceException">The pods request none of the measured resource.</exception>
    public void RequireDemand(IEnumerable<TracePod> pods)
    {
        if (pods.Select(FractionsOf).Any(parts => HasGpus ? parts[2] > 0 : parts[0] + parts[1] > 0)) return;
        throw new TraceException(HasGpus
            ? "the nodes have GPUs, but no pod of the trace requests one; use nodes without GPUs"
            : "no pod of the trace requests any resource that the nodes have");
    }

    /// <summary>Records a pod's arrival for the packing policy.</summary>
    /// <returns>Whether the pod packs so badly that it should be deferred.</returns>
    public bool Arrive(TracePod pod)
    {
        if (_packing is null) return false;
        var podClass = ClassOf(pod);
        podClass.RecordArrival(_table, _packing);
        return podClass.FitsBadly(_packing);
    }

    /// <summary>Places a pod on a node.</summary>
    /// <returns>The placement, for <see cref="Release"/>, or null if the pod fits nowhere.</returns>
    public TracePlacement? Place(TracePod pod)
    {
        var line = new QueueBacklog(_queue, [ClassOf(pod)]);
        Round.Place(_table, _queues, [line], 1, _packing);
        return line.Placed.Count == 0 ? null : new(line.Pods[0], line.Placed[0].Row, line.Placed[0].Gpus);
    }

    /// <summary>Releases the resources of a finished pod.</summary>
    public void Release(TracePlacement place)
    {
        place.Class.Unassign(_table, place.Row, place.Gpus);
        _queues.Release(_queue, place.Class.Requests);
    }

    /// <summary>
    /// Returns the fraction of a resource that is idle on nodes where the next pod that requests it does not fit.
    /// </summary>
    /// <param name="pods">The possible next pods, all equally likely.</param>
    /// <param name="resource">The resource's index in <see cref="FractionsOf"/>.</param>
    public double FragmentationOf(IEnumerable<TracePod> pods, int resource)
    {
        var column = _resources[resource];
        var unusable = 0.0;
        var podCount = 0;
        foreach (var shape in pods.GroupBy(pod => pod with { Team = "" }))
        {
            var podClass = ClassOf(shape.Key);
            if (podClass.Requests[resource].Amount == 0) continue;
            podCount += shape.Count();
            for (var row = 0; row < _table.RowCount; row++)
            {
                var fits = podClass.IsAdmittedBy(_table, row)
                    && podClass.Requests.All(request => _table.UsableOf(row, request) >= request.Amount);
                if (!fits) unusable += (double)_table.FreeOf(row, column) * shape.Count();
            }
        }

        return podCount == 0 ? 0 : unusable / podCount / (double)_table.TotalOf(column);
    }

    private double FractionOf(long amount, int resource) =>
        _table.TotalOf(resource) is var total && total > 0 ? amount / (double)total : 0;

    private PodClass ClassOf(TracePod pod)
    {
        // The team does not affect scheduling.
        var shape = pod with { Team = "" };
        if (_classes.TryGetValue(shape, out var known)) return known;
        var constraints = pod.Models.Length == 0 ? PlacementConstraints.None : new()
        {
            RequiredTerms = [new([new(NodePacking.ModelLabel, NodeOperator.In, [.. pod.Models.Split('|')])], [])],
        };
        return _classes[shape] = new(Amounts(pod.CpuMilli, pod.MemoryMib, pod.GpuMilli, 1), constraints, false);
    }

    private ImmutableArray<ResourceAmount> Amounts(long cpuMilli, long memoryMib, long gpuMilli, int podCount) =>
    [
        new(_resources[0], cpuMilli), new(_resources[1], memoryMib << 20), new(_resources[2], gpuMilli),
        new(_resources[3], podCount),
    ];
}

/// <summary>A pod's placement.</summary>
internal readonly record struct TracePlacement(PodClass Class, int Row, GpuSet Gpus);
