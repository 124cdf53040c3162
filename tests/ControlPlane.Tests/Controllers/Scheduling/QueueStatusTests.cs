using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;

namespace ControlPlane.Tests.Controllers.Scheduling;

/// <summary>One node with one CPU, and the queues <c>a</c> and <c>b</c>.</summary>
public sealed class QueueStatusTests : IAsyncDisposable
{
    private readonly OfferCluster _cluster = new();

    public QueueStatusTests()
    {
        _cluster.AddNode("n", 1);
        _cluster.AddQueue("a");
        _cluster.AddQueue("b");
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_new_leader_continues_from_the_stored_usage()
    {
        _cluster.AddPod("first", 1, "a");
        _cluster.IsClockRunning = true;
        _cluster.Start();
        await _cluster.UntilAsync(() => StatusOf("a", "used", "pods") == "1", "a's status");
        await _cluster.StopAsync();

        _cluster.Advance(TimeSpan.FromMinutes(1));
        _cluster.Remove(Assert.Single(_cluster.Api.All<Pod>()));
        _cluster.AddPod("second", 1, "a");
        _cluster.AddPod("other", 1, "b");
        _cluster.Start();
        await _cluster.BoundAsync("other");
        await _cluster.UntilAsync(() => StatusOf("a", "pastUsage", "average", "cpu") != "", "a's past usage");
    }

    [Fact]
    public async Task A_framework_gets_its_turn_after_the_pod_of_a_sibling()
    {
        _cluster.AddPod("first", 1, "a");
        _cluster.IsClockRunning = true;
        _cluster.Start();
        await _cluster.UntilAsync(() => StatusOf("a", "used", "pods") == "1", "a's status");
        _cluster.AddFramework("f", "'tasks':1,'resources':{'cpu':1}", "b");
        _cluster.AddPod("second", 1, "a");
        await _cluster.UntilAsync(() => StatusOf("a", "waiting", "pods") == "1", "a's status");
        _cluster.IsClockRunning = false;
        _cluster.Remove(await _cluster.BoundAsync("first"));
        await _cluster.OfferAsync("f");
    }

    [Fact]
    public async Task The_status_is_written_before_all_pods_of_a_backlog_have_their_message()
    {
        const int PodCount = 250;
        for (var number = 0; number < PodCount; number++) _cluster.AddPod($"p{number}", 2, "a");
        _cluster.Start();
        await _cluster.UntilAsync(() => StatusOf("a", "waiting", "pods") == $"{PodCount}"
            && _cluster.Api.All<Pod>().All(pod => pod.Status.Conditions.Length > 0), "the status and all messages");
        var statusRevision = _cluster.Api.Find(new(Queue.Resource, null, "a"))!.ResourceVersion;
        Assert.True(statusRevision < _cluster.Api.All(Pod.Resource).Max(pod => pod.ResourceVersion));
    }

    private string StatusOf(string queue, params string[] path) =>
        _cluster.Api.Find(new(Queue.Resource, null, queue))!.ToDocument().Text(["status", .. path]);
}
