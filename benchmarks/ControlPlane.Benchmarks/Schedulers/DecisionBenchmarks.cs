using System.Collections.Immutable;
using BenchmarkDotNet.Attributes;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Constraints;
using ControlPlane.Placement.Packing;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;

namespace ControlPlane.Benchmarks.Schedulers;

/// <summary>
/// Benchmarks steady-state scheduling on 10,000 nearly full nodes with 64 CPUs and 256 GiB. Before each placement the
/// oldest pod exits, anywhere in the cluster. One operation is one pod. See docs/internals/performance.md.
/// </summary>
[MemoryDiagnoser]
public class DecisionBenchmarks
{
    private const int NodeCount = 10_000;
    private const int PodsPerNode = 18;
    private const int PodCount = 50_000;

    private readonly (PodClass Class, int Row)[] _running = new (PodClass, int)[NodeCount * PodsPerNode];
    private NodeTable _table = new();
    private QueueTree _queues = new(new NodeTable(), []);
    private QueueBacklog[][] _lines = [];
    private NodePacking? _packing;
    private int _oldest;

    /// <summary>
    /// The number of pod sizes, used round-robin. With 1, all pods are identical. With 4096, a size recurs so rarely
    /// that each pod scans all nodes.
    /// </summary>
    [Params(1, 100, 4096)]
    public int ClassCount { get; set; }

    /// <summary>True to choose nodes by the learned pod distribution, and false for best fit.</summary>
    [Params(false, true)]
    public bool IsLearnt { get; set; }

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
            _table.Set(new NodeAttributes($"node-{node:d5}", ImmutableDictionary<string, string>.Empty, [], false),
                [new(cpu, 64_000), new(memory, 256L << 30), new(pods, 110)]);
        }

        _packing = IsLearnt ? new(_table) : null;
        // Create the classes in advance, as the scheduler does when it reads pods.
        _lines = [.. Enumerable.Range(0, ClassCount).Select(_ =>
        {
            var (cpuMilli, memoryMib) = ClassCount == 1
                ? (3000, 12_000L)
                : (random.Next(100, 5900), random.NextInt64(128, 24_000));
            var wanted = new PodClass([new(cpu, cpuMilli), new(memory, memoryMib << 20), new(pods, 1)],
                PlacementConstraints.None, isSpreading: false);
            wanted.IsAdmittedBy(_table, 0);
            var line = new QueueBacklog(_queues.Find("default")!, [wanted]);
            line.Placed.EnsureCapacity(1);
            return new[] { line };
        })];
        for (var pod = 0; pod < _running.Length; pod++) Place(pod);
        // Shuffle, so that pods exit all over the cluster.
        random.Shuffle(_running);
        _oldest = 0;
        Run();
    }

    [Benchmark(OperationsPerInvoke = PodCount)]
    public long Run()
    {
        var result = 0L;
        for (var pod = 0; pod < PodCount; pod++)
        {
            var (gone, row) = _running[_oldest];
            if (gone is not null)
            {
                gone.Unassign(_table, row);
                _queues.Release(_lines[0][0].Queue, gone.Requests);
                _running[_oldest] = default;
            }

            result = result * 31 + Place(pod);
        }

        return result;
    }

    private int Place(int pod)
    {
        var line = _lines[pod % ClassCount];
        if (_packing is not null) line[0].Pods[0].RecordArrival(_table, _packing);
        Round.Place(_table, _queues, line, 1, _packing);
        var row = line[0].Placed.Count == 0 ? -1 : line[0].Placed[0].Row;
        _running[_oldest] = row < 0 ? default : (line[0].Pods[0], row);
        _oldest = (_oldest + 1) % _running.Length;
        return row;
    }
}
