using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

/// <summary>A full node runs a StatefulSet's pod, and its queue has a backlog.</summary>
public sealed class RestartedMemberTests : IDisposable
{
    private static readonly App Broker = new("broker", "team", Cpu: 2) { IsOwned = true, OwnerKind = "StatefulSet" };
    private static readonly App Batch = new("batch", "team", Cpu: 2) { More = "'restartPolicy':'Never'" };

    private readonly SteppedCluster _cluster = new();

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData(0, 0)]
    [InlineData(0, 14)]
    [InlineData(600, 0)]
    [InlineData(600, 14)]
    public async Task The_successor_gets_the_capacity_before_older_pods(int backlogSeconds, int gapSeconds)
    {
        await FillAsync();
        await WaitAsync(TimeSpan.FromSeconds(backlogSeconds));
        for (var restart = 0; restart < 5; restart++)
        {
            await StopBrokerAsync();
            if (gapSeconds > 0) await WaitAsync(TimeSpan.FromSeconds(gapSeconds));
            _cluster.Api.Create(Pod.Resource, Broker.PodDocument("broker-001"));
            await _cluster.StepAsync();
            Assert.Single(_cluster.Running("broker"));
            Assert.Equal(3, _cluster.Running("batch").Count);
        }
    }

    [Fact]
    public async Task One_stand_in_takes_the_capacity_over_and_returns_it()
    {
        await FillAsync();
        await StopBrokerAsync();
        await AddStandInAsync("upgrade");
        await WaitAsync(TimeSpan.FromMinutes(20));
        _cluster.Remove(Assert.Single(_cluster.Running("upgrade")));
        await AddStandInAsync("second");
        Assert.Empty(_cluster.Running("second"));
        _cluster.Api.Create(Pod.Resource, Broker.PodDocument("broker-001"));
        await _cluster.StepAsync();
        Assert.Single(_cluster.Running("broker"));
        Assert.Equal(3, _cluster.Running("batch").Count);
    }

    [Fact]
    public async Task Without_a_successor_the_backlog_gets_the_capacity()
    {
        await FillAsync();
        await StopBrokerAsync();
        await _cluster.StepAsync();
        Assert.Equal(3, _cluster.Running("batch").Count);
        await WaitAsync(VacatedCapacity.Lifetime);
        Assert.Equal(4, _cluster.Running("batch").Count);
    }

    [Theory]
    [InlineData("team", "high")]
    [InlineData("production", null)]
    [InlineData("guaranteed", null)]
    public async Task A_pod_that_outranks_the_member_takes_its_capacity_without_a_victim(string queue, string? priority)
    {
        _cluster.AddQueue("production", "'tier':'production'");
        _cluster.AddQueue("guaranteed", "'guarantee':{'cpu':'2'}");
        await FillAsync();
        await StopBrokerAsync();
        _cluster.Add(new App("urgent", queue, Cpu: 2) { PriorityClass = priority });
        await _cluster.StepAsync();
        Assert.Single(_cluster.Running("urgent"));
        Assert.Equal(3, _cluster.Running("batch").Count);
    }

    private async Task FillAsync()
    {
        _cluster.AddNode("n1");
        _cluster.AddQueue("team");
        _cluster.Add(Broker);
        await _cluster.StepAsync();
        _cluster.Add(Batch, 10);
        await _cluster.StepAsync();
    }

    private async Task AddStandInAsync(string name)
    {
        var app = Batch with { Name = name };
        _cluster.Add(app, 0);
        var pod = app.PodDocument($"{name}-001");
        pod.Metadata().ObjectOrNew("annotations")[DatabaseAnnotations.StandsInFor] = "broker-001";
        _cluster.Api.Create(Pod.Resource, pod);
        await _cluster.StepAsync();
    }

    private async Task StopBrokerAsync()
    {
        var pod = Assert.Single(_cluster.Running("broker"));
        _cluster.Api.Delete(SteppedCluster.KeyOf(pod));
        await WaitAsync(TimeSpan.FromSeconds(20));
        _cluster.Remove(pod);
    }

    private async Task WaitAsync(TimeSpan duration)
    {
        await _cluster.StepAsync();
        _cluster.Time.Advance(duration);
        await _cluster.StepAsync();
    }
}
