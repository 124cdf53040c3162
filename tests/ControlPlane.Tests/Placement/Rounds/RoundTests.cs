using System.Collections.Immutable;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Constraints;
using ControlPlane.Placement.Kernels;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;

namespace ControlPlane.Tests.Placement.Rounds;

public sealed class RoundTests
{
    private const int Cpu = 0;
    private const int Memory = 1;
    private const int Pods = 2;

    [Fact]
    public void A_round_places_as_if_every_pod_scanned_every_node()
    {
        for (var seed = 0; seed < 60; seed++)
        {
            var random = new Random(seed);
            var fast = Table(random, 40);
            var slow = Table(new Random(seed), 40);
            var classes = Enumerable.Range(0, 6).Select(
                _ => Class(random.Next(0, 5) * 100, random.Next(0, 3), random.Next(5) == 0)).ToArray();
            var pods = Enumerable.Range(0, 300).Select(_ => classes[random.Next(classes.Length)]).ToArray();
            var placements = new int[pods.Length];
            Place(fast, pods, placements);
            // One pod per round, each with its own class, so neither the last row nor unschedulability is cached.
            for (var pod = 0; pod < pods.Length; pod++)
            {
                var alone = new PodClass(pods[pod].Requests, pods[pod].Constraints, pods[pod].IsSpreading);
                Assert.Equal(PlaceOne(slow, alone), placements[pod]);
            }
        }
    }

    // A class caches the best row of each chunk. A new class has no cache.
    [Fact]
    public void The_cached_best_rows_of_a_class_match_a_full_scan()
    {
        for (var seed = 0; seed < 20; seed++)
        {
            var random = new Random(seed);
            var table = Table(random, 500);
            var classes = Enumerable.Range(0, 5)
                .Select(index => Class(random.Next(1, 5) * 100, random.Next(0, 3), isSpreading: index == 0)).ToArray();
            var running = new List<(PodClass Class, int Row)>();
            for (var step = 0; step < 600; step++)
            {
                if (random.Next(50) == 0)
                {
                    table.Set(Node($"n{random.Next(600)}"), Capacity(random.Next(0, 20) * 100, random.Next(0, 20), 12));
                }

                if (running.Count > 0 && random.Next(3) == 0)
                {
                    var index = random.Next(running.Count);
                    running[index].Class.Unassign(table, running[index].Row);
                    running.RemoveAt(index);
                }

                var wanted = classes[random.Next(classes.Length)];
                var alone = new PodClass(wanted.Requests, wanted.Constraints, wanted.IsSpreading);
                var expected = PlaceOne(table, alone);
                if (expected != BestFit.None) alone.Unassign(table, expected);
                Assert.Equal(expected, PlaceOne(table, wanted));
                if (expected != BestFit.None) running.Add((wanted, expected));
            }
        }
    }

    // The last remaining queue bypasses the tree. A limit that is never reached disables that fast path.
    [Fact]
    public void The_last_queue_of_a_round_is_served_as_if_others_could_still_come()
    {
        for (var seed = 0; seed < 60; seed++) Assert.Equal(Story(seed, []), Story(seed, [new(Cpu, long.MaxValue)]));

        static string Story(int seed, ImmutableArray<ResourceAmount> limit)
        {
            var random = new Random(seed);
            var table = Table(random, 40);
            string[] names = ["a", "b", "c"];
            var tree = new QueueTree(table, names.Select(name => new QueueSettings(name) { Limit = limit }));
            PodClass[] classes =
                [.. Enumerable.Range(0, 4).Select(_ => Class(random.Next(0, 5) * 100, random.Next(0, 3), false))];
            QueueBacklog[] lines = [.. names.Select(name => new QueueBacklog(
                tree.Find(name)!, [.. random.GetItems(classes, random.Next(0, 150))]))];
            Round.Place(table, tree, lines, random.Next(400));
            return string.Join(
                '\n', lines.Select(line => $"{line.Queue.Name} uses {tree.UsageOf(line.Queue, Cpu)} CPU, "
                + $"{tree.UsageOf(line.Queue, Pods)} places: {string.Join(' ', line.Placed)}"));
        }
    }

    [Fact]
    public void No_node_is_ever_filled_beyond_what_it_has()
    {
        var table = Table(new Random(3), 25);
        var pods = Enumerable.Repeat(Class(300, 1, false), 1000).ToArray();
        var placements = new int[pods.Length];
        Place(table, pods, placements);
        Assert.Contains(BestFit.None, placements);
        for (var row = 0; row < table.RowCount; row++)
        {
            for (var resource = 0; resource < table.ResourceCount; resource++) Assert.True(table.FreeOf(row, resource) >= 0);
        }
    }

    [Fact]
    public void Constraints_follow_the_nodes_as_their_labels_and_taints_change()
    {
        var table = new NodeTable();
        table.Set(Node("a"), Capacity(1000, 10, 10));
        var picky = new PodClass([new(Cpu, 100), new(Pods, 1)], new PlacementConstraints { NodeSelector = [new("disk", "ssd")] }, false);
        Assert.Equal(BestFit.None, PlaceOne(table, picky));
        Assert.Equal("0/1 nodes are available: 1 node(s) didn't match Pod's node affinity/selector.",
            FitDiagnosis.Of(table, picky).ToString());

        table.Set(Node("a", labels: [new("disk", "ssd")]), Capacity(1000, 10, 10));
        Assert.Equal(0, PlaceOne(table, picky));

        table.Set(Node("a", labels: [new("disk", "ssd")], taints: [new Taint("k", "v", TaintEffect.NoSchedule)]), Capacity(1000, 10, 10));
        Assert.Equal(BestFit.None, PlaceOne(table, picky));
        Assert.Equal("0/1 nodes are available: 1 node(s) had untolerated taint {k: v}.",
            FitDiagnosis.Of(table, picky).ToString());
    }

    [Fact]
    public void A_pod_that_asks_for_no_cpu_fits_on_a_node_that_is_overcommitted()
    {
        var table = new NodeTable();
        var row = table.Set(Node("a"), Capacity(1000, 10, 10));
        table.Allocate(row, [new(Cpu, 1500)]);
        Assert.Equal(BestFit.None, PlaceOne(table, Class(100, 0, false)));
        Assert.Equal(
            "0/1 nodes are available: 1 Insufficient cpu.", FitDiagnosis.Of(table, Class(100, 0, false)).ToString());
        Assert.Equal(row, PlaceOne(table, Class(0, 0, false)));
    }

    [Fact]
    public void A_removed_node_is_never_chosen_and_its_row_is_used_again()
    {
        var table = new NodeTable();
        table.Set(Node("a"), Capacity(1000, 10, 10));
        table.Set(Node("b"), Capacity(1000, 10, 10));
        var any = Class(100, 0, false);
        table.Remove("a");
        Assert.Equal(1, PlaceOne(table, any));
        Assert.Equal(0, table.Set(Node("c"), Capacity(100, 10, 10)));
        Assert.Equal(0, PlaceOne(table, any));
        Assert.Equal(BestFit.None, table.RowOf("a"));
    }

    [Fact]
    public void A_PreferNoSchedule_node_is_used_only_if_no_other_fits()
    {
        var table = new NodeTable();
        table.Set(Node("spared", taints: [new Taint("k", "v", TaintEffect.PreferNoSchedule)]), Capacity(100, 10, 10));
        table.Set(Node("other"), Capacity(1000, 10, 2));
        var plain = Class(100, 0, false);
        var indifferent = new PodClass([new(Cpu, 100), new(Pods, 1)], new PlacementConstraints { Tolerations = [new("k", true, "", null)] }, false);
        // Best fit alone would choose the small node first.
        Assert.Equal(1, PlaceOne(table, plain));
        Assert.Equal(0, PlaceOne(table, indifferent));
        table.Set(Node("spared", taints: [new Taint("k", "v", TaintEffect.PreferNoSchedule)]), Capacity(300, 10, 10));
        var placements = new int[4];
        Place(table, [plain, plain, plain, plain], placements);
        Assert.Equal([1, 0, 0, BestFit.None], placements);
        // Without the taint, it is an ordinary node.
        table.Set(Node("other"), Capacity(1000, 10, 9));
        table.Set(Node("spared"), Capacity(400, 10, 10));
        Assert.Equal(0, PlaceOne(table, plain));
    }

    [Fact]
    public void Every_node_has_one_of_each_host_port_whichever_was_added_first()
    {
        var table = new NodeTable();
        for (var node = 0; node < 70; node++) table.Set(Node($"n{node}"), Capacity(1000, 10, 10));
        table.Remove("n3");
        var port = table.ResourceId("hostPort/TCP/80");
        table.Set(Node("into-the-hole"), Capacity(1000, 10, 10));
        // Grow beyond the columns' size at the time the port was first used.
        for (var node = 70; node < 300; node++) table.Set(Node($"n{node}"), Capacity(1000, 10, 10));
        var web = new PodClass([new(port, NodeTable.AddressesPerPort), new(Pods, 1)], PlacementConstraints.None, true);
        var placements = new int[301];
        Place(table, Enumerable.Repeat(web, 301).ToArray(), placements);
        Assert.Equal([.. Enumerable.Range(0, 300)], placements.Take(300).Order());
        Assert.Equal(BestFit.None, placements[300]);
        Assert.Equal("0/300 nodes are available: 300 node(s) didn't have free ports for the requested pod ports.",
            FitDiagnosis.Of(table, web).ToString());
        // An updated node keeps its allocations, and a recreated one has its port free.
        table.Set(Node("n5", labels: [new("a", "b")]), Capacity(2000, 10, 10));
        Assert.Equal(BestFit.None, PlaceOne(table, web));
        table.Remove("n7");
        Assert.Equal(7, table.Set(Node("n7"), Capacity(1000, 10, 10)));
        Assert.Equal(7, PlaceOne(table, web));
    }

    [Fact]
    public void An_empty_cluster_reports_no_nodes_available() =>
        Assert.Equal(
            "no nodes available to schedule pods", FitDiagnosis.Of(new NodeTable(), Class(1, 1, false)).ToString());

    // Runs a round with one default queue.
    private static void Place(NodeTable table, PodClass[] pods, int[] placements)
    {
        var tree = new QueueTree(table, [new("q")]);
        var line = new QueueBacklog(tree.Find("q")!, [.. pods]);
        Round.Place(table, tree, [line], pods.Length);
        Array.Fill(placements, BestFit.None);
        foreach (var (pod, row, _) in line.Placed) placements[pod] = row;
    }

    private static int PlaceOne(NodeTable table, PodClass pod)
    {
        var placement = new int[1];
        Place(table, [pod], placement);
        return placement[0];
    }

    private static PodClass Class(long cpuMilli, long memoryBytes, bool isSpreading) =>
        new([new(Cpu, cpuMilli), new(Memory, memoryBytes), new(Pods, 1)], PlacementConstraints.None, isSpreading);

    private static NodeTable Table(Random random, int nodes)
    {
        var table = new NodeTable();
        for (var node = 0; node < nodes; node++) table.Set(
            Node($"n{node}"), Capacity(random.Next(0, 20) * 100, random.Next(0, 20), random.Next(0, 12)));
        return table;
    }

    private static NodeAttributes Node(
        string name, KeyValuePair<string, string>[]? labels = null, Taint[]? taints = null) =>
        new(name, (labels ?? []).ToImmutableDictionary(), [.. taints ?? []], false);

    private static ResourceAmount[] Capacity(long cpuMilli, long memoryBytes, long pods) => [new(Cpu, cpuMilli), new(Memory, memoryBytes), new(Pods, pods)];
}
