using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

/// <summary>One queue fills the cluster with tasks that never end. Then an equal one submits many.</summary>
public sealed class EqualQueuesTests : IAsyncDisposable
{
    private readonly OfferCluster _cluster = new();
    private int _podCount;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    // The Mesos API represents a scheduler as a framework that asks for any number of whole nodes.
    [Theory]
    [InlineData("pods", false)]
    [InlineData("framework", false)]
    [InlineData("mesos", false)]
    [InlineData("pods", true, Explicit = true, Traits = ["Speed", "Slow"])]
    [InlineData("framework", true, Explicit = true, Traits = ["Speed", "Slow"])]
    [InlineData("mesos", true, Explicit = true, Traits = ["Speed", "Slow"])]
    public async Task Both_reach_their_shares(string way, bool isLarge)
    {
        var (nodeCount, cpu, memoryGi) = isLarge ? (48, 4, 15) : (10, 9, 18);
        var first = new App("a", "a", 1, isLarge ? 1 : 4);
        var second = isLarge ? new App("b", "b", 1, 10) : new App("b", "b", 3, 1);
        for (var number = 0; number < nodeCount; number++)
        {
            var node = Given.NodeDocument($"n{number}", cpu);
            node["status"]!["allocatable"]!["memory"] = $"{memoryGi}Gi";
            _cluster.Api.Create(Node.Resource, node);
        }

        _cluster.Start();
        Submit(way, first, 4 * nodeCount);
        await ServeUntilAsync((a, b) => a == 4 * nodeCount && b == 0, first, second);
        Submit(way, second, 3 * nodeCount);
        if (isLarge)
        {
            // That is 75% of the CPUs and 67% of the memory.
            await ServeUntilAsync((a, b) => a == 144 && b == 48, first, second);
        }
        else if (way == "pods")
        {
            // That is 67% for both.
            await ServeUntilAsync((a, b) => a == 30 && b == 20, first, second);
        }
        else
        {
            // The offers in flight decide how tasks are packed, and so how large the equal shares are. A framework
            // that has used part of an offer gets that node again only after its refusal has expired.
            _cluster.IsClockRunning = true;
            await ServeUntilAsync(HaveEqualShares, first, second);
        }
    }

    // Each has more than half of its dominant resource, and they are less than two of the larger tasks apart.
    private static bool HaveEqualShares(int firstCount, int secondCount)
    {
        var firstShare = firstCount * 4 / 180.0;
        var secondShare = secondCount * 3 / 90.0;
        return Math.Min(firstShare, secondShare) > 0.5 && Math.Abs(firstShare - secondShare) < 0.06;
    }

    private void Submit(string way, App app, int count)
    {
        _cluster.AddQueue(app.Namespace);
        var resources = $"'cpu':{app.Cpu},'memory':'{app.MemoryGi}Gi'";
        if (way == "framework") _cluster.AddFramework("f", $"'tasks':{count},'resources':{{{resources}}}", app.Name);
        if (way == "mesos")
        {
            var spec = $"'tasks':{int.MaxValue},'wholeNode':true,'resources':{{'cpu':'10m','memory':'32Mi'}}";
            _cluster.AddFramework("f", spec, app.Name);
        }

        for (var pod = 0; way == "pods" && pod < count; pod++)
        {
            _cluster.Api.Create(Pod.Resource, app.PodDocument($"p{_podCount++}"));
        }
    }

    // Plays the agents and the frameworks.
    private async Task ServeUntilAsync(Func<int, int, bool> isReached, params App[] apps)
    {
        while (true)
        {
            var revision = _cluster.Api.Revision;
            var pods = _cluster.Api.All<Pod>();
            var running = Array.ConvertAll(apps,
                app => pods.Count(pod => pod.IsBound && pod.IsAlive && pod.Metadata.Namespace == app.Name));
            if (isReached(running[0], running[1]) && pods.All(pod => pod.IsAlive)) return;
            foreach (var victim in pods.Where(pod => !pod.IsAlive)) _cluster.Remove(victim);
            foreach (var offer in _cluster.Api.All<Offer>().Where(offer => offer.IsOpen))
            {
                await AcceptAsync(offer, apps.Single(app => app.Name == offer.Metadata.Namespace));
            }

            await _cluster.UntilAsync(
                () => _cluster.Api.Revision > revision, $"a change from {running[0]} and {running[1]} running pods");
        }
    }

    private async Task AcceptAsync(Offer offer, App app)
    {
        var count = Math.Min(offer.AmountOf("cpu").MilliValue / 1000 / app.Cpu,
            offer.AmountOf("memory").Value / ((long)app.MemoryGi << 30));
        var tasks = Enumerable.Range(0, (int)count).Select(_ => app.PodDocument($"p{_podCount++}"));
        try
        {
            await _cluster.RespondAsync(offer, new([.. tasks], 5));
        }
        catch (ApiException rescinded) when (rescinded.IsNotFound || rescinded.IsConflict)
        {
            // The next offer follows.
        }
    }
}
