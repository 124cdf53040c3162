using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

public sealed class LenderTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(2)]
    public async Task Pods_that_start_after_a_report_lend_nothing_until_the_next(int secondsAhead)
    {
        using var cluster = new SteppedCluster();
        cluster.AddNode("n", cpu: 4);
        cluster.AddQueue("web");
        cluster.AddQueue("batch", "'tier':'preemptible'");
        cluster.Add(new("old", "web", Cpu: 4));
        await cluster.StepAsync();
        Report();
        await cluster.StepAsync();

        cluster.Remove(cluster.Pods[0]);
        cluster.Add(new("new", "web", Cpu: 4));
        cluster.Add(BacklogCluster.JobOf("task", "batch", gpus: 0), 3);
        await cluster.StepAsync();
        Assert.Equal((1, 0), (cluster.Running("new").Count, cluster.Running("task").Count));

        Report();
        await cluster.StepAsync();
        Assert.Equal(3, cluster.Running("task").Count);

        void Report()
        {
            cluster.Time.Advance(TimeSpan.FromMinutes(1));
            var report = new RevocableCapacity(3000, 0, cluster.Time.GetUtcNow() + TimeSpan.FromSeconds(secondsAhead));
            cluster.Api.Patch(new(Node.Resource, null, "n"),
                Given.Parse($"{{'metadata':{{'annotations':{{'{RevocableCapacity.Annotation}':'{report}'}}}}}}"));
        }
    }
}
