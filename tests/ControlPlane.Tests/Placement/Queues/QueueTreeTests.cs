using ControlPlane.Placement.Queues;
using static ControlPlane.Tests.Placement.Queues.Pool;

namespace ControlPlane.Tests.Placement.Queues;

/// <summary>Tests the published examples of flat and hierarchical Dominant Resource Fairness.</summary>
public sealed class QueueTreeTests
{
    [Theory]
    [InlineData(1, 1, "A B A B A", "3 2")]
    [InlineData(2, 1, "A B A A A", "4 1")]
    public void Queues_are_served_by_their_dominant_share_and_weight(int weightA, int weightB, string order,
        string running)
    {
        var pool = new Pool([9, 18], (Queue("A", weight: weightA), [1, 4]), (Queue("B", weight: weightB), [3, 1]));
        Assert.Equal(order, pool.Fill());
        Assert.Equal(running, pool.Running);
    }

    [Fact]
    public void Equal_shares_go_to_the_first_queue() =>
        Assert.Equal("B A A B A", new Pool([9, 18], (Queue("B"), [3, 1]), (Queue("A"), [1, 4])).Fill());

    [Fact]
    public void A_queue_that_needs_a_scarce_resource_gets_fewer_pods()
    {
        var pool = new Pool([30, 30], (Queue("A"), [1, 3]), (Queue("B"), [1, 1]));
        pool.Fill();
        Assert.Equal("5 15", pool.Running);
    }

    // A plain sum of the children starves p22: its parent looks large because of p21.
    [Theory]
    [InlineData(0, 1, "5 10 5")]
    [InlineData(1, 1, "5 5 5")]
    public void No_leaf_of_a_tree_starves(long firstPodCpu, long firstPodMemory, string running)
    {
        var pool = new Pool(
            [10, 10],
            (Queue("p1"), [firstPodCpu, firstPodMemory]),
            (Queue("p2"), null),
            (Queue("p21", "p2"), [1, 0]),
            (Queue("p22", "p2"), [0, 1]));
        pool.Fill();
        pool.Churn(2000);
        Assert.Equal(running, pool.Running);
    }

    [Fact]
    public void Weights_apply_within_the_parent_and_idle_capacity_goes_to_siblings()
    {
        var pool = new Pool(
            [480],
            (Queue("a", weight: 5), null),
            (Queue("a1", "a", 2), [1]),
            (Queue("a2", "a"), [1]),
            (Queue("a3", "a"), null),
            (Queue("b", weight: 2), [1]),
            (Queue("c", weight: 2), [1]),
            (Queue("d"), [1]));
        pool.Fill();
        Assert.Equal("160 80 96 96 48", pool.Running);
    }

    [Fact]
    public void The_order_follows_use_weights_and_the_tree()
    {
        var flat = new Pool([100, 100], (Queue("a"), [1, 1]), (Queue("b"), [1, 1]), (Queue("c"), [1, 1]),
            (Queue("d"), [1, 1]));
        flat.Use("a", 5, 5);
        flat.Use("b", 6, 6);
        flat.Use("c", 1, 1);
        flat.Use("d", 3, 1);
        Assert.Equal("c d a b", flat.Order());

        var weighted = new Pool(
            [100, 100], (Queue("a"), [1, 1]), (Queue("b", weight: 2), [1, 1]), (Queue("c"), [1, 1]),
                (Queue("d", weight: 10), [1, 1]));
        weighted.Use("a", 5, 5);
        weighted.Use("b", 6, 6);
        weighted.Use("c", 4, 4);
        weighted.Use("d", 10, 20);
        Assert.Equal("d b c a", weighted.Order());

        var tree = new Pool([100, 100], (Queue("a"), [1, 1]), (Queue("b"), null), (Queue("bc", "b"), [1, 1]),
            (Queue("bd", "b"), [1, 1]));
        tree.Use("a", 6, 6);
        tree.Use("bc", 4, 4);
        tree.Use("bd", 3, 3);
        Assert.Equal("a bd bc", tree.Order());
        tree.Use("a", 2, 2);
        Assert.Equal("bd bc a", tree.Order());
    }

    [Fact]
    public void A_limit_is_never_exceeded_and_leaves_the_rest_to_others()
    {
        var none = new Pool([9, 18], (Queue("A", limit: [0]), [1, 1]), (Queue("B"), [1, 1]));
        none.Fill();
        Assert.Equal("0 9", none.Running);

        var half = new Pool([2000, 1024], (Queue("A", limit: [1000, 512]), [250, 128]), (Queue("B"), [250, 128]));
        half.Fill();
        Assert.Equal("4 4", half.Running);

        var above = new Pool([9, 9], (Queue("p", limit: [5]), null), (Queue("A", "p"), [1, 1]),
            (Queue("B", "p"), [1, 1]));
        above.Fill();
        Assert.Equal("3 2", above.Running);
    }

    [Fact]
    public void A_guarantee_is_filled_before_others_share() => Assert.Equal(
        "B B B B A A A A A B", new Pool([10], (Queue("A"), [1]), (Queue("B", guarantee: [4]), [1])).Fill());

    [Fact]
    public void A_guarantee_of_one_resource_gives_no_right_to_another()
    {
        // B's memory never fills its guarantee. Its CPU guarantee is full after two pods, and fair sharing applies from
        // then on.
        var pool = new Pool([10, 1000], (Queue("A"), [1, 1]), (Queue("B", guarantee: [2, 500]), [1, 1]));
        pool.Fill();
        Assert.Equal("5 5", pool.Running);
    }

    [Fact]
    public void Production_chooses_first_and_guarantees_stand_above_tiers()
    {
        var pool = new Pool(
            [10],
            (Queue("dev", guarantee: [2]) with { Tier = QueueTier.Preemptible }, [1]),
            (Queue("prod") with { Tier = QueueTier.Production }, null),
            (Queue("shop", "prod"), [1]),
            (Queue("staging"), [1]));
        Assert.Equal("dev dev shop shop shop shop shop shop shop shop", pool.Fill());
    }

    [Fact]
    public void A_parent_s_own_pods_share_like_one_more_child()
    {
        var pool = new Pool([9], (Queue("p"), [1]), (Queue("p1", "p"), [1]), (Queue("p2", "p"), [1]));
        pool.Fill();
        Assert.Equal("3 3 3", pool.Running);
    }

    [Fact]
    public void A_queue_whose_parents_are_missing_or_form_a_cycle_is_top_level()
    {
        var pool = new Pool([9], (Queue("a", "b"), [1]), (Queue("b", "a"), [1]), (Queue("c", "gone"), [1]));
        pool.Fill();
        Assert.Equal("3 3 3", pool.Running);
    }
}
