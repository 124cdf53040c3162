using System.Collections.Immutable;
using BenchmarkDotNet.Attributes;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Constraints;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;

namespace ControlPlane.Benchmarks.Schedulers;

/// <summary>
/// Benchmarks a full scheduling round of 30,000 pods on 10,000 nodes, with three node sizes and 16 pod classes, a
/// quarter with a node selector. Placements are undone afterward, so that each call starts with empty nodes. See
/// docs/internals/performance.md.
/// </summary>
[MemoryDiagnoser]
public class RoundBenchmarks
{
    private const int NodeCount = 10_000;
    private const int PodCount = 30_000;
    private const int ClassCount = 16;

    private NodeTable _table = new();
    private QueueTree _queues = new(new NodeTable(), []);
    private QueueBacklog[] _jobs = [];
    private QueueBacklog[] _mixed = [];

    [GlobalSetup]
    public void Setup()
    {
        var random = new Random(1);
        _table = new NodeTable();
        _queues = new(_table, [new("default")]);
        var cpu = _table.ResourceId("cpu");
        var memory = _table.ResourceId("memory");
        var pods = _table.ResourceId("pods");
        for (var node = 0; node < NodeCount; node++)
        {
            var size = 1 << (node % 3);
            var labels = ImmutableDictionary<string, string>.Empty.Add("zone", $"{node % 4}");
            _table.Set(new NodeAttributes($"node-{node:d5}", labels, [], false),
                [new(cpu, 8000 * size), new(memory, (32L << 30) * size), new(pods, 110)]);
        }

        var classes = Enumerable.Range(0, ClassCount).Select(index => new PodClass(
            [new(cpu, 250 * (1 + index)), new(memory, (1L + index % 5) << 30), new(pods, 1)],
            index % 4 == 0 ? new PlacementConstraints { NodeSelector = [new("zone", $"{index / 4}")] }
                : PlacementConstraints.None,
            isSpreading: false)).ToArray();
        PodClass[] mixed = [.. Enumerable.Range(0, PodCount).Select(_ => classes[random.Next(ClassCount)])];
        _mixed = [Line(mixed)];
        _jobs = [Line([.. mixed.OrderBy(wanted => Array.IndexOf(classes, wanted))])];
    }

    /// <summary>Each job's pods arrive consecutively, in runs of one class.</summary>
    [Benchmark]
    public long PlaceJobs() => Place(_jobs);

    /// <summary>The worst case: consecutive pods have different classes, so that every pod scans every node.</summary>
    [Benchmark]
    public long PlaceMixed() => Place(_mixed);

    private QueueBacklog Line(PodClass[] pods)
    {
        var line = new QueueBacklog(_queues.Find("default")!, [.. pods]);
        line.Placed.EnsureCapacity(PodCount);
        return line;
    }

    private long Place(QueueBacklog[] lines)
    {
        Round.Place(_table, _queues, lines, PodCount);
        var line = lines[0];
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
