using System.Collections.Immutable;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Constraints;
using ControlPlane.Scheduler.Offers;
using ControlPlane.Scheduler.Queues;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Tests.Scheduler.Offers;

public sealed class OfferManagerTests
{
    private readonly NodeTable _table = new();

    [Fact]
    public void Capacity_is_shared_between_a_queue_that_takes_offers_and_one_whose_pods_are_placed()
    {
        AddNodes(10, 10);
        var tree = new QueueTree(_table, [new("pods"), new("offers"), new("half") { Limit = [new(0, 2000)] }]);
        var offers = new OfferManager(_table, tree);
        var pod = Pod(1);
        var line = new QueueBacklog(tree.Find("pods")!, [.. Enumerable.Repeat(pod, 8)]);
        Round.Place(_table, tree, [line], 100);

        // Twelve cores are left. The queue with pods already has eight, so the others are served first.
        OfferRequest[] requests = [new(tree.Find("offers")!, Pod(2), 100), new(tree.Find("half")!, pod, 100)];
        var made = offers.MakeOffers(requests, 100, expiresAt: 5);
        Assert.Equal((5, 2), (CountOf("offers"), CountOf("half")));
        Assert.Equal(made, offers.Open);
        Assert.All(made, offer => Assert.Equal(
            offer.Count * offer.Pod.Requests[0].Amount, offer.Resources.Single(amount => amount.Resource == 0).Amount));
        Assert.Equal(10_000, tree.UsageOf(tree.Find("offers")!, 0));

        // Offers reserve their capacity until they end.
        Round.Place(_table, tree, [line], 100);
        Assert.Empty(line.Placed);
        offers.ReleaseExpired(4);
        Assert.Equal(made, offers.Open);
        offers.ReleaseExpired(5);
        Assert.Empty(offers.Open);
        Round.Place(_table, tree, [line], 100);
        Assert.Equal(8, line.Placed.Count);

        int CountOf(string queue) => made.Where(offer => offer.Queue.Name == queue).Sum(offer => offer.Count);
    }

    [Fact]
    public void An_offer_ends_once_and_releases_all_its_capacity()
    {
        for (var seed = 0; seed < 100; seed++)
        {
            var random = new Random(seed);
            var offers = Random(random, out var tree);
            var (free, gpus) = (FreeCores(), IdleGpus());
            for (var step = 0; step < 20; step++)
            {
                var queue = tree.Find($"q{random.Next(3)}")!;
                var wanted = Pod(random.Next(1, 5), random.Next(3) * 500);
                offers.MakeOffers([new(queue, wanted, random.Next(9))], 50, expiresAt: step + 5);
                Assert.All(Enumerable.Range(0, _table.RowCount), row => Assert.True(_table.FreeOf(row, 0) >= 0));
                if (offers.Open.Count > 0 && random.Next(2) == 0)
                {
                    var offer = offers.Open[random.Next(offers.Open.Count)];
                    Assert.True(offers.Release(offer));
                    Assert.False(offers.Release(offer));
                }

                offers.ReleaseExpired(step);
            }

            for (var row = 0; row < _table.RowCount; row++) offers.ReleaseOnNode($"{row}");
            Assert.Empty(offers.Open);
            Assert.Equal((free, gpus), (FreeCores(), IdleGpus()));
            Assert.All(tree.All, queue => Assert.All(tree.UsageOf(queue).Values, amount => Assert.Equal(0, amount)));
        }
    }

    private OfferManager Random(Random random, out QueueTree tree)
    {
        AddNodes([.. Enumerable.Range(0, 4).Select(_ => random.Next(1, 9))]);
        tree = new QueueTree(_table, [new("q0"), new("q1") { Weight = 2 }, new("q2") { Limit = [new(0, 6000)] }]);
        return new(_table, tree);
    }

    private string FreeCores() => string.Join(
        ' ', Enumerable.Range(0, _table.RowCount).Select(row => _table.FreeOf(row, 0)));

    private string IdleGpus() => string.Join(' ', Enumerable.Range(0, _table.RowCount)
        .SelectMany(row => _table.Gpus.IdleOf(row).ToArray()));

    private void AddNodes(params int[] cores)
    {
        var gpu = _table.ResourceId(NodeTable.GpuName);
        for (var node = 0; node < cores.Length; node++)
        {
            _table.Set(new($"{node}", ImmutableDictionary<string, string>.Empty, [], false),
                [new(0, cores[node] * 1000), new(1, 64L << 30), new(2, 110), new(gpu, 2000)]);
        }
    }

    private PodClass Pod(int cores, int gpuMilli = 0) => new(
        [new(0, cores * 1000), new(1, 1L << 30), new(2, 1), new(_table.ResourceId(NodeTable.GpuName), gpuMilli)],
        PlacementConstraints.None, isSpreading: false);
}
