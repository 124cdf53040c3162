using System.Collections.Immutable;
using System.Diagnostics;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Queues;

namespace ControlPlane.Tests.Scheduler.Preemption;

public sealed class VictimSearchTests
{
    /// <summary>
    /// Starts pods, preempting where necessary, until nothing changes. Termination follows from a vector that must
    /// increase at every step.
    /// </summary>
    [Fact]
    public void Preemption_terminates_and_has_no_unnecessary_victims() =>
        RunToConvergence(0, 3_000, TimeSpan.MaxValue);

    [Fact(Explicit = true)]
    public void A_million_random_clusters_converge_or_as_many_as_a_minute_allows() =>
        RunToConvergence(10_000, 1_000_000, TimeSpan.FromMinutes(1));

    [Fact]
    public void The_least_important_pods_are_preempted_and_terminating_pods_can_suffice()
    {
        var cluster = new RandomCluster([4, 4, 4], new QueueSettings("a"));
        cluster.Run("a", 0, priority: 2, cpu: 4);
        cluster.Run("a", 1, priority: 1, cpu: 2);
        cluster.Run("a", 1, priority: 1, cpu: 2);
        cluster.Run("a", 2, priority: 1, cpu: 1);
        cluster.Run("a", 2, priority: 0, cpu: 3);
        var wanted = cluster.Add("a", priority: 3, cpu: 3);
        cluster.Share();
        Assert.Equal("4 on 2", Describe(cluster, wanted));
        cluster.Pods[0].IsTerminating = true;
        Assert.Equal(" on 0", Describe(cluster, wanted));
    }

    [Fact]
    public void A_queue_below_its_share_takes_back_what_others_borrow_and_no_more()
    {
        var cluster = new RandomCluster([4, 4], new("a"), new("b"), new("c") { Tier = QueueTier.Preemptible });
        for (var pod = 0; pod < 6; pod++) cluster.Run("a", pod % 2, priority: 5, cpu: 1);
        cluster.Run("c", 0, priority: 9, cpu: 1);
        cluster.Run("c", 1, priority: 9, cpu: 1);
        var waiting = Enumerable.Range(0, 5).Select(_ => cluster.Add("b", priority: 0, cpu: 1)).ToList();
        cluster.Share();
        // First the pods of the lower tier, then the youngest of the queue that exceeds its half.
        Assert.Equal(["6 on 0", "7 on 1", "4 on 0", "5 on 1", null], waiting.Select(pod =>
        {
            var reported = Describe(cluster, pod);
            cluster.Preempt(pod);
            return reported;
        }));
    }

    [Fact]
    public void Only_pods_that_count_toward_a_limit_are_preempted_for_it()
    {
        ImmutableArray<ResourceAmount> three = [new(0, 3)];
        var cluster = new RandomCluster([8, 2], new("top") { Limit = three }, new("a", "top"), new("b", "top"), new("c"));
        cluster.Run("c", 1, priority: 0, cpu: 2);
        cluster.Run("a", 0, priority: 0, cpu: 1);
        cluster.Run("a", 0, priority: 0, cpu: 2);
        // The pod fits on the node but not within the limit.
        var high = cluster.Add("a", priority: 1, cpu: 1);
        var other = cluster.Add("b", priority: 0, cpu: 1);
        cluster.Share();
        Assert.Equal("2 on 0", Describe(cluster, high));
        Assert.Equal("2 on 0", Describe(cluster, other));
    }

    private static string? Describe(RandomCluster cluster, RandomCluster.ModelPod wanted) =>
        cluster.Search(wanted) is { } found
            ? $"{string.Join(' ', found.Victims.Select(victim => victim.Number))} on {found.Row}" : null;

    private static void RunToConvergence(int firstSeed, int countMax, TimeSpan timeout)
    {
        var clock = Stopwatch.StartNew();
        var count = 0;
        var displacedCount = 0;
        for (; count < countMax && clock.Elapsed < timeout; count++)
        {
            var seed = firstSeed + count;
            var random = new Random(seed);
            var cluster = new RandomCluster(random);
            var before = cluster.Order();
            while (cluster.Step(random, ref displacedCount))
            {
                var now = cluster.Order();
                Assert.True(before.AsSpan().SequenceCompareTo(now) < 0, $"seed {seed}");
                before = now;
            }

            // In the stable state, no pod can preempt another.
            foreach (var pod in cluster.Pods.Where(pod => pod.Row < 0)) Assert.Null(cluster.Search(pod));
        }

        Assert.True(displacedCount > count / 3, $"{displacedCount} pods were stopped");
    }
}
