using System.Collections.Immutable;
using BenchmarkDotNet.Attributes;
using ControlPlane.Placement.Affinity;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Constraints;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;

namespace ControlPlane.Benchmarks.Schedulers;

/// <summary>
/// Benchmarks 5,000 pods with inter-pod constraints on 5,000 nodes in five zones. Each pod scans every node. See
/// docs/internals/performance.md.
/// </summary>
[MemoryDiagnoser]
public class NeighborBenchmarks
{
    private const int NodeCount = 5_000;

    private NodeTable _table = new();
    private QueueTree _queues = new(new NodeTable(), []);
    private QueueBacklog _alone = new(null!, []);
    private QueueBacklog _spread = new(null!, []);
    private QueueBacklog _near = new(null!, []);

    [GlobalSetup]
    public void Setup()
    {
        _table = new NodeTable();
        _queues = new(_table, [new("default")]);
        var cpu = _table.ResourceId("cpu");
        var pods = _table.ResourceId("pods");
        for (var node = 0; node < NodeCount; node++)
        {
            var labels = ImmutableDictionary<string, string>.Empty.Add("zone", $"{node % 5}").Add("host", $"{node}");
            _table.Set(new NodeAttributes($"node-{node:d5}", labels, [], false), [new(cpu, 4000), new(pods, 110)]);
        }

        var host = _table.TopologyOf("host");
        var zone = _table.TopologyOf("zone");
        var all = new NodeFilter(_table, _ => true);
        var same = new PodSet();
        _alone = Line(new() { Sets = [same], Rules = [new AntiAffinityRule(same, host, isFromExistingPods: false)] });
        _spread = Line(new() { Sets = [same], Rules = [new SpreadRule(same, zone, all, 1, 1, isMember: true)] });
        _near = Line(new() { Sets = [same], PodPreferences = [new(same, zone, 1)] });

        QueueBacklog Line(AffinityProfile neighbors)
        {
            var wanted = new PodClass([new(cpu, 1000), new(pods, 1)], PlacementConstraints.None, false)
            {
                Affinity = neighbors,
            };
            var line = new QueueBacklog(_queues.Find("default")!, [.. Enumerable.Repeat(wanted, NodeCount)]);
            line.Placed.EnsureCapacity(NodeCount);
            return line;
        }
    }

    /// <summary>Required anti-affinity: one pod per node.</summary>
    [Benchmark]
    public long PlaceAlone() => Place(_alone);

    /// <summary>Hard topology spread over zones.</summary>
    [Benchmark]
    public long PlaceSpread() => Place(_spread);

    /// <summary>Preferred affinity to each other.</summary>
    [Benchmark]
    public long PlaceNear() => Place(_near);

    private long Place(QueueBacklog line)
    {
        Round.Place(_table, _queues, [line], NodeCount);
        var result = 0L;
        foreach (var (pod, row, _) in line.Placed)
        {
            result = result * 31 + row;
            line.Pods[pod].Unassign(_table, row);
            _queues.Release(line.Queue, line.Pods[pod].Requests);
        }

        return result;
    }
}
