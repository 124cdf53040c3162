using System.Collections.Immutable;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Constraints;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;

namespace ControlPlane.Tests.Placement.Columns;

public sealed class GpuTests
{
    private readonly NodeTable _table = new();
    private readonly int _gpu;
    private readonly int _pods;

    public GpuTests()
    {
        _gpu = _table.ResourceId(NodeTable.GpuName);
        _pods = _table.ResourceId("pods");
    }

    [Fact]
    public void A_fraction_uses_one_gpu_and_goes_to_the_fullest_that_fits()
    {
        Add("a", 2);
        Assert.Equal("0,1,0,none,1", string.Join(',', new[] { 600, 600, 300, 500, 400 }.Select(Place)));
    }

    [Fact]
    public void Whole_gpus_are_never_assembled_from_fractions()
    {
        Add("a", 4);
        Assert.Equal("0", Place(500));
        Assert.Equal("none", Place(4000));
        Assert.Equal("0/1 nodes are available: 1 Insufficient nvidia.com/gpu.",
            FitDiagnosis.Of(_table, Class(4000)).ToString());
        Assert.Equal("1,2,3", Place(3000));
        Assert.Equal("none", Place(1000));
    }

    [Fact]
    public void A_pod_keeps_its_gpus_when_the_node_loses_some_and_gets_them_back()
    {
        Add("a", 2);
        Assert.Equal("0,1", Place(2000));
        Add("a", 1);
        Add("a", 3);
        Assert.Equal("2", Place(1000));
        Assert.Equal("none", Place(100));
        Class(2000).Unassign(_table, 0, new(0b11));
        Assert.Equal("0,1", Place(2000));
    }

    [Fact]
    public void No_gpu_is_overcommitted_and_all_capacity_is_released()
    {
        for (var seed = 0; seed < 30; seed++)
        {
            var random = new Random(seed);
            var table = new NodeTable();
            table.ResourceId(NodeTable.GpuName);
            for (var node = 0; node < 5; node++) table.Set(Node($"{node}"), Capacity(random.Next(0, 9)));
            var used = new Dictionary<(int Row, int Gpu), long>();
            var running = new List<(PodClass Class, int Row, GpuSet Gpus)>();
            for (var step = 0; step < 400; step++)
            {
                if (running.Count > 0 && random.Next(3) == 0)
                {
                    var (gone, from, had) = running[^1];
                    running.RemoveAt(running.Count - 1);
                    gone.Unassign(table, from, had);
                    Count(gone, from, had, -1);
                    continue;
                }

                var wanted = Class(random.Next(2) == 0 ? random.Next(1, 1000) : 1000 * random.Next(1, 5));
                if (Try(table, wanted) is not var (row, gpus)) continue;
                running.Add((wanted, row, gpus));
                Count(wanted, row, gpus, 1);
            }

            foreach (var (wanted, row, gpus) in running) wanted.Unassign(table, row, gpus);
            for (var row = 0; row < table.RowCount; row++)
            {
                Assert.Equal(table.FreeOf(row, _gpu), table.UsableOf(row, new(_gpu, 8000)));
            }

            void Count(PodClass wanted, int row, GpuSet gpus, int sign)
            {
                var amount = wanted.Requests[0].Amount;
                Assert.Equal(Math.Max(1, amount / 1000), gpus.Count);
                foreach (var gpu in gpus.ToString().Split(',').Select(int.Parse))
                {
                    var sum = used.GetValueOrDefault((row, gpu)) + (sign * Math.Min(amount, 1000));
                    Assert.InRange(sum, 0, 1000);
                    used[(row, gpu)] = sum;
                }
            }
        }
    }

    [Theory]
    [InlineData("0,3", 0b1001UL)]
    [InlineData("63", 1UL << 63)]
    [InlineData("64", null)]
    [InlineData("-1", null)]
    [InlineData("", null)]
    [InlineData("0,", null)]
    public void A_set_of_gpus_is_read_as_it_is_written(string text, ulong? bits)
    {
        Assert.Equal(bits, GpuSet.Parse(text)?.Bits);
        if (bits is { } known) Assert.Equal(text, new GpuSet(known).ToString());
    }

    private string Place(int gpuMilli) => Try(_table, Class(gpuMilli))?.Gpus.ToString() ?? "none";

    private static (int Row, GpuSet Gpus)? Try(NodeTable table, PodClass wanted)
    {
        var tree = new QueueTree(table, [new("q")]);
        var line = new QueueBacklog(tree.Find("q")!, [wanted]);
        Round.Place(table, tree, [line], 1);
        return line.Placed.Count == 0 ? null : (line.Placed[0].Row, line.Placed[0].Gpus);
    }

    private void Add(string name, int gpuCount) => _table.Set(Node(name), Capacity(gpuCount));

    private ResourceAmount[] Capacity(int gpuCount) => [new(_gpu, gpuCount * 1000L), new(_pods, 1000)];

    private PodClass Class(long gpuMilli) =>
        new([new(_gpu, gpuMilli), new(_pods, 1)], PlacementConstraints.None, isSpreading: false);

    private static NodeAttributes Node(string name) => new(name, ImmutableDictionary<string, string>.Empty, [], false);
}
