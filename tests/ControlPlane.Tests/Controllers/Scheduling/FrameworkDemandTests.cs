using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;

namespace ControlPlane.Tests.Controllers.Scheduling;

/// <summary>Pods of the default queue fill a node with 6 CPUs, and more are pending.</summary>
public sealed class FrameworkDemandTests : IAsyncDisposable
{
    private const string Greedy = "'tasks':10,'resources':{'cpu':1}";

    private readonly OfferCluster _cluster = new();

    public FrameworkDemandTests()
    {
        _cluster.AddNode("n", 6);
        _cluster.AddQueue("team", "'weight':2");
        for (var index = 0; index < 10; index++)
        {
            _cluster.AddPod($"p{index}", 1, more: index < 6 ? "'nodeName':'n'" : "");
        }
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData("nothing")]
    [InlineData("leader")]
    [InlineData("queues")]
    public async Task A_framework_takes_back_exactly_its_share_whatever_changes_while_the_victims_stop(string change)
    {
        _cluster.AddFramework("f", Greedy, "team");
        _cluster.Start();
        await _cluster.VictimsAsync(4);
        Assert.Empty(_cluster.Api.All<Offer>());
        if (change == "queues") _cluster.AddQueue("other");
        if (change == "leader")
        {
            await _cluster.StopAsync();
            _cluster.Start();
        }

        await _cluster.FinishVictimsAsync(4);
        await _cluster.UntilAsync(() => _cluster.Api.All<Offer>().Sum(offer => offer.Count) == 4, "four tasks offered");
        await StatusAsync("66.7% 6");
        Assert.Equal(2, _cluster.Api.All<Pod>().Count(pod => pod is { IsBound: true, IsAlive: true }));
    }

    [Fact]
    public async Task A_framework_that_asks_for_everything_preempts_task_by_task_until_it_declines()
    {
        _cluster.AddFramework("f", $"'tasks':{int.MaxValue},'resources':{{'cpu':'10m'}},'wholeNode':true", "team");
        _cluster.Start();
        await _cluster.FinishVictimsAsync(1);
        await _cluster.RespondAsync(
            await _cluster.OfferAsync("f"), new([Given.PodDocument("task", Given.Requesting("1"))], 0));
        await _cluster.FinishVictimsAsync(1);
        await _cluster.RespondAsync(await _cluster.OfferAsync("f"), new([], 5));
        await _cluster.BoundAsync("p6");
        _cluster.Advance(TimeSpan.FromHours(1));
        await StatusAsync("16.7% ");
        Assert.All(_cluster.Api.All<Pod>(), pod => Assert.True(pod.IsAlive));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Deleting_the_framework_or_the_node_releases_the_nominations(bool isNode)
    {
        _cluster.AddFramework("f", Greedy, "team");
        _cluster.Start();
        await _cluster.VictimsAsync(4);
        if (isNode)
        {
            _cluster.Api.Delete(new(Node.Resource, null, "n"));
            _cluster.AddNode("n", 6);
        }

        _cluster.Api.Delete(new(Framework.Resource, "team", "f"));
        await _cluster.FinishVictimsAsync(4);
        await StatusAsync("0% ");
        await _cluster.BoundAsync("p9");
    }

    /// <param name="wanted">The entitlement of the queue, and its pending CPUs.</param>
    private Task StatusAsync(string wanted)
    {
        _cluster.IsClockRunning = true;
        return _cluster.UntilAsync(
            () => _cluster.Api.Find(new(Queue.Resource, null, "team"))!.ToDocument()["status"] is var status
                && $"{status.Text("entitlement")} {status.Text("waiting", "cpu")}" == wanted,
            $"the status {wanted}");
    }
}
