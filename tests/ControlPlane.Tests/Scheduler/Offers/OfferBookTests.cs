using System.Collections.Immutable;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Constraints;
using ControlPlane.Scheduler.Offers;
using ControlPlane.Scheduler.Queues;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Tests.Scheduler.Offers;

public sealed class OfferBookTests
{
    private readonly NodeTable _table = new();

    [Fact]
    public void Room_is_shared_between_a_queue_that_takes_offers_and_one_whose_pods_are_placed()
    {
        AddNodes(10, 10);
        var tree = new QueueTree(_table, [new("pods"), new("offers"), new("half") { Limit = [new(0, 2000)] }]);
        var book = new OfferBook(_table, tree);
        var pod = Pod(1);
        var line = new QueueLine(tree.Find("pods")!, [.. Enumerable.Repeat(pod, 8)]);
        Round.Place(_table, tree, [line], 100);

        // Twelve cores are left. The queue with pods already has eight, so the others are served first.
        OfferWish[] wishes = [new(tree.Find("offers")!, Pod(2), 100), new(tree.Find("half")!, pod, 100)];
        var made = book.Make(wishes, 100, endsAt: 5);
        Assert.Equal((5, 2), (CountOf("offers"), CountOf("half")));
        Assert.Equal(made, book.Open);
        Assert.All(made, offer => Assert.Equal(
            offer.Count * offer.Pod.Requests[0].Amount, offer.Room.Single(amount => amount.Resource == 0).Amount));
        Assert.Equal(10_000, tree.UseOf(tree.Find("offers")!, 0));

        // Offers reserve their capacity until they end.
        Round.Place(_table, tree, [line], 100);
        Assert.Empty(line.Placed);
        book.EndDue(4);
        Assert.Equal(made, book.Open);
        book.EndDue(5);
        Assert.Empty(book.Open);
        Round.Place(_table, tree, [line], 100);
        Assert.Equal(8, line.Placed.Count);

        int CountOf(string queue) => made.Where(offer => offer.Queue.Name == queue).Sum(offer => offer.Count);
    }

    [Fact]
    public void An_offer_ends_once_and_its_room_comes_back_whole()
    {
        for (var seed = 0; seed < 100; seed++)
        {
            var chance = new Random(seed);
            var book = Random(chance, out var tree);
            var (free, gpus) = (FreeCores(), IdleGpus());
            for (var step = 0; step < 20; step++)
            {
                var queue = tree.Find($"q{chance.Next(3)}")!;
                var wanted = Pod(chance.Next(1, 5), chance.Next(3) * 500);
                book.Make([new(queue, wanted, chance.Next(9))], 50, endsAt: step + 5);
                Assert.All(Enumerable.Range(0, _table.RowCount), row => Assert.True(_table.FreeOf(row, 0) >= 0));
                if (book.Open.Count > 0 && chance.Next(2) == 0)
                {
                    var offer = book.Open[chance.Next(book.Open.Count)];
                    Assert.True(book.End(offer));
                    Assert.False(book.End(offer));
                }

                book.EndDue(step);
            }

            for (var row = 0; row < _table.RowCount; row++) book.EndOn($"{row}");
            Assert.Empty(book.Open);
            Assert.Equal((free, gpus), (FreeCores(), IdleGpus()));
            Assert.All(tree.All, queue => Assert.All(tree.UseOf(queue).Values, amount => Assert.Equal(0, amount)));
        }
    }

    private OfferBook Random(Random chance, out QueueTree tree)
    {
        AddNodes([.. Enumerable.Range(0, 4).Select(_ => chance.Next(1, 9))]);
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
