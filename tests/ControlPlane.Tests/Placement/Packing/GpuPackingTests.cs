using System.Collections.Immutable;
using ControlPlane.Harness;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Constraints;
using ControlPlane.Placement.Kernels;
using ControlPlane.Placement.Packing;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;
using ControlPlane.TraceReplay;

namespace ControlPlane.Tests.Placement.Packing;

public sealed class GpuPackingTests
{
    // The best published policy reaches 95.23 and 95.39, averaged over ten orderings. See docs/benchmarks.md for all
    // ten.
    [Fact(Explicit = true)]
    public void A_recorded_cluster_is_filled_better_than_by_the_best_published_rule()
    {
        var directory = Path.Combine(Repository.Root, "benchmarks/traces/openb");
        var trace = Trace.Read(
            $"{directory}/openb_node_list_gpu_node.csv", $"{directory}/openb_pod_list_default.csv", "qos");
        var prices = FillSimulation.Run(trace, PackingPolicy.Prices, seed: 42, windowMax: 0);
        Assert.InRange(prices.At100, 0.958, 0.97);
        Assert.InRange(prices.At130, 0.96, 0.97);
    }

    [Fact]
    public void A_pod_stays_pending_only_if_it_fits_no_node()
    {
        for (var seed = 0; seed < 40; seed++)
        {
            var random = new Random(seed);
            var (table, packing) = Cluster(random, 30);
            var running = new List<(PodClass Class, int Row, GpuSet Gpus)>();
            PodClass[] classes = [.. Enumerable.Range(0, 12).Select(_ => Class(table, random))];
            for (var step = 0; step < 500; step++)
            {
                if (running.Count > 0 && random.Next(4) == 0)
                {
                    var index = random.Next(running.Count);
                    running[index].Class.Unassign(table, running[index].Row, running[index].Gpus);
                    running.RemoveAt(index);
                }

                var wanted = random.GetItems(classes, 1)[0];
                var fits = Enumerable.Range(0, table.RowCount).Any(row => wanted.IsAdmittedBy(table, row)
                    && wanted.Requests.All(asked => table.UsableOf(row, asked) >= asked.Amount));
                wanted.RecordArrival(table, packing);
                var placed = Place(table, packing, wanted);
                Assert.Equal(fits, placed is not null);
                if (placed is not var (row, gpus)) continue;
                Assert.True(wanted.IsAdmittedBy(table, row));
                Assert.All(wanted.Requests, asked => Assert.True(table.FreeOf(row, asked.Resource) >= 0));
                running.Add((wanted, row, gpus));
            }
        }
    }

    [Fact]
    public void Pods_without_gpus_avoid_gpu_nodes()
    {
        var table = new NodeTable();
        var gpu = table.ResourceId(NodeTable.GpuName);
        table.Set(Node("gpu", "T4"), [new(0, 8000), new(1, 8L << 30), new(2, 110), new(gpu, 1000)]);
        table.Set(Node("plain", ""), [new(0, 4000), new(1, 8L << 30), new(2, 110)]);
        var packing = new NodePacking(table);
        var web = new PodClass([new(0, 2000), new(1, 1L << 30), new(2, 1)], PlacementConstraints.None, false);
        Assert.Equal([1, 1, 0], Enumerable.Range(0, 3).Select(_ => Place(table, packing, web)?.Row ?? BestFit.None));
    }

    // Compares against a scalar implementation of the measure.
    [Fact]
    public void The_measure_of_fragmentation_is_the_same_sixteen_shapes_at_a_time()
    {
        for (var seed = 0; seed < 100; seed++)
        {
            var random = new Random(seed);
            var (table, packing) = Cluster(random, 5);
            var shapes = Enumerable.Range(0, random.Next(1, 40)).Select(_ => Class(table, random)).ToList();
            foreach (var wanted in shapes) wanted.RecordArrival(table, packing);
            List<PodShape> usual = [.. shapes.Select(wanted => wanted.Shape)];
            int[] idle = [.. Enumerable.Range(0, random.Next(0, 9)).Select(_ => random.Next(3) * 500)];
            var cpuMilli = random.Next(9000);
            var memoryMib = random.Next(9000);
            var model = 1U << random.Next(2);
            var expected = 0.0;
            var covered = (int)Math.Ceiling(0.95 * usual.Count);
            foreach (var shape in usual.Take(covered))
            {
                var part = shape.GpuMilli == 0 ? int.MaxValue : shape.PartMilli;
                var fits = shape.CpuMilli <= cpuMilli && shape.MemoryMib <= memoryMib
                    && (shape.Models & model) != 0 && idle.Count(gpu => gpu > 0 && gpu >= part) >= shape.GpuCount;
                var unusable = fits && shape.GpuMilli > 0 ? idle.Where(gpu => gpu < part).Sum() : idle.Sum();
                expected += unusable / (double)usual.Count;
            }

            var actual = new PodMix(usual).UnusableOf(cpuMilli, memoryMib, model, idle);
            Assert.InRange(actual, expected - (idle.Sum() / 256.0), expected + 0.01);
        }
    }

    private static (int Row, GpuSet Gpus)? Place(NodeTable table, NodePacking packing, PodClass wanted)
    {
        var tree = new QueueTree(table, [new("q")]);
        var line = new QueueBacklog(tree.Find("q")!, [wanted]);
        Round.Place(table, tree, [line], 1, packing);
        return line.Placed.Count == 0 ? null : (line.Placed[0].Row, line.Placed[0].Gpus);
    }

    private static (NodeTable Table, NodePacking Packing) Cluster(Random random, int nodeCount)
    {
        var table = new NodeTable();
        var gpu = table.ResourceId(NodeTable.GpuName);
        for (var node = 0; node < nodeCount; node++)
        {
            table.Set(Node($"{node}", random.Next(2) == 0 ? "T4" : "P100"),
                [new(0, random.Next(8, 64) * 1000), new(1, random.NextInt64(8, 64) << 30), new(2, 20),
                    new(gpu, random.Next(0, 9) * 1000)]);
        }

        return (table, new(table));
    }

    private static PodClass Class(NodeTable table, Random random)
    {
        var gpuMilli = random.Next(4) switch
        {
            0 => 0,
            1 => random.Next(1, 5) * 1000,
            _ => random.Next(1, 100) * 10,
        };
        var constraints = random.Next(3) > 0 ? PlacementConstraints.None : new()
        {
            NodeSelector = [new(NodePacking.ModelLabel, "T4")],
        };
        return new([new(0, random.Next(1, 16) * 500), new(1, random.NextInt64(1, 16) << 29), new(2, 1),
            new(table.ResourceId(NodeTable.GpuName), gpuMilli)], constraints, isSpreading: false);
    }

    private static NodeAttributes Node(string name, string model) =>
        new(name, ImmutableDictionary<string, string>.Empty.Add(NodePacking.ModelLabel, model), [], false);
}
