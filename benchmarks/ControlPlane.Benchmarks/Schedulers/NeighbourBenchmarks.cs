using System.Collections.Immutable;
using BenchmarkDotNet.Attributes;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Constraints;
using ControlPlane.Scheduler.Neighbours;
using ControlPlane.Scheduler.Queues;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Benchmarks.Schedulers;

/// <summary>
/// Benchmarks 5,000 pods with inter-pod constraints on 5,000 nodes in five zones. Each pod scans every node. See
/// benchmarks/sketches.md.
/// </summary>
[MemoryDiagnoser]
public class NeighbourBenchmarks
{
    private const int NodeCount = 5_000;

    private NodeTable _table = new();
    private QueueTree _queues = new(new(), []);
    private QueueLine _alone = new(null!, []);
    private QueueLine _spread = new(null!, []);
    private QueueLine _near = new(null!, []);

    [GlobalSetup]
    public void Setup()
    {
        _table = new NodeTable();
        _queues = new(_table, [new("default")]);
        var (cpu, pods) = (_table.ResourceId("cpu"), _table.ResourceId("pods"));
        for (var node = 0; node < NodeCount; node++)
        {
            var labels = ImmutableDictionary<string, string>.Empty.Add("zone", $"{node % 5}").Add("host", $"{node}");
            _table.Set(new NodeFacts($"node-{node:d5}", labels, [], false), [new(cpu, 4000), new(pods, 110)]);
        }

        var (host, zone) = (_table.TopologyOf("host"), _table.TopologyOf("zone"));
        var (all, same) = (new NodeFilter(_table, _ => true), new PodSet());
        _alone = Line(new() { Sets = [same], Rules = [new AwayRule(same, host, isTheirs: false)] });
        _spread = Line(new() { Sets = [same], Rules = [new SpreadRule(same, zone, all, 1, 1, isMember: true)] });
        _near = Line(new() { Sets = [same], NeighbourWishes = [new(same, zone, 1)] });

        QueueLine Line(Neighbourhood neighbours)
        {
            var wanted = new PodClass([new(cpu, 1000), new(pods, 1)], PlacementConstraints.None, false)
            {
                Neighbours = neighbours,
            };
            var line = new QueueLine(_queues.Find("default")!, [.. Enumerable.Repeat(wanted, NodeCount)]);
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

    private long Place(QueueLine line)
    {
        Round.Place(_table, _queues, [line], NodeCount);
        var answer = 0L;
        foreach (var (pod, row, _) in line.Placed)
        {
            answer = answer * 31 + row;
            line.Pods[pod].Leave(_table, row);
            _queues.Give(line.Queue, line.Pods[pod].Requests);
        }

        return answer;
    }
}
