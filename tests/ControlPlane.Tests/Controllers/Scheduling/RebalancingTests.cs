using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Client.Events;
using ControlPlane.Controllers.Deployments;
using ControlPlane.Controllers.ReplicaSets;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Tests.Controllers.Scheduling.Preemption;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Controllers.Scheduling;

/// <summary>Steps the scheduler and the controllers of one Deployment, whose replicas all start on n0.</summary>
public sealed class RebalancingTests : IDisposable
{
    private static readonly ResourceKey Web = new(Deployment.Resource, "team", "web");

    private readonly SteppedCluster _cluster = new() { WritesEvents = true };
    private readonly HashSet<string> _seen = [];
    private bool _becomeReady = true;

    private List<Pod> Replicas => [.. _cluster.Pods.Where(pod => pod.Metadata.Labels!["app"] == "web")];

    private string Spread => string.Join(' ', Replicas.Select(pod => pod.Spec.NodeName).Order());

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public async Task Replicas_move_one_at_a_time_to_settled_nodes_and_none_is_ever_missing()
    {
        await StartAsync(replicas: 6);
        _cluster.AddNode("n2");
        await RunAsync(seconds: 110);
        Assert.Equal(6, _seen.Count);
        for (var step = 0; step < 18; step++)
        {
            await RunAsync(seconds: 10);
            Assert.InRange(Replicas.Count(pod => pod.IsReady), 6, 7);
            Assert.InRange(Replicas.Count, 6, 7);
        }

        Assert.Equal(("n0 n0 n1 n1 n2 n2", 10), (Spread, _seen.Count));
    }

    [Theory]
    [InlineData("volume", "only stateless pods")]
    [InlineData("scratch", "emptyDir \"v\"")]
    [InlineData("recreate", "may not surge")]
    [InlineData("budget", "disruption budget \"web\"")]
    [InlineData("quota", "exceeded quota")]
    [InlineData("limit", "limit of queue \"team\"")]
    [InlineData("full", "lacks the capacity")]
    public async Task What_cannot_move_is_reported(string obstacle, string message)
    {
        await StartAsync(pod: obstacle switch
        {
            "volume" => "'volumes':[{'name':'v','hostPath':{'path':'/v'}}],",
            "scratch" => "'volumes':[{'name':'v','emptyDir':{}}],",
            _ => "",
        });
        if (obstacle == "recreate") Patch(Web, "'spec':{'strategy':{'type':'Recreate','rollingUpdate':null}}");
        if (obstacle == "budget") _cluster.Protect(new("web", "team"));
        if (obstacle == "limit") Patch(new(Queue.Resource, null, "team"), "'spec':{'limit':{'cpu':'2'}}");
        if (obstacle == "full") _cluster.Add(new("batch", "team", Cpu: 8), node: "n1");
        if (obstacle == "quota")
        {
            _cluster.Api.Create(ResourceFacts.Of("", "v1", "resourcequotas"),
                Given.Parse("{'metadata':{'name':'q','namespace':'team'},'spec':{'hard':{'pods':'2'}}}"));
        }

        await RunAsync(seconds: 150);
        await UntilReportedAsync(message);
        Assert.Equal(("n0 n0", 2), (Spread, _seen.Count));
    }

    [Theory]
    [InlineData("'metadata':{'annotations':{'controlplane.dev/rebalance':'false'}}", "")]
    [InlineData("'spec':{'paused':true}", "")]
    [InlineData("", "'nodeName':'n0',")]
    [InlineData("", "'nodeSelector':{'host':'n0'},")]
    public async Task What_is_meant_to_stay_stays(string deployment, string pod)
    {
        await StartAsync(pod: pod);
        Patch(Web, deployment);
        await RunAsync(seconds: 180);
        Assert.Equal(("n0 n0", 2), (Spread, _seen.Count));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_replacement_that_never_becomes_ready_is_removed_and_tried_again_after_an_hour(bool hasElection)
    {
        await StartAsync();
        _becomeReady = false;
        await RunAsync(seconds: 200);
        if (hasElection) _cluster.ChangeLeader();
        await RunAsync(seconds: 600);
        await UntilReportedAsync("not available within five minutes");
        Assert.Equal(("n0 n0", 3), (Spread, _seen.Count));

        _becomeReady = true;
        _cluster.Time.Advance(TimeSpan.FromHours(1));
        await RunAsync(seconds: 60);
        Assert.Equal("n0 n1", Spread);
    }

    [Fact]
    public async Task A_replacement_that_is_ready_but_not_available_at_the_timeout_costs_no_healthy_pod()
    {
        await StartAsync();
        Patch(Web, "'spec':{'minReadySeconds':100}");
        _becomeReady = false;
        await RunAsync(seconds: 400);
        var replacement = Assert.Single(Replicas, pod => !pod.IsReady);
        var now = Timestamps.Format(_cluster.Time.GetUtcNow());
        Patch(SteppedCluster.KeyOf(replacement), "'status':{'phase':'Running','conditions':"
            + "[{'type':'Ready','status':'True','lastTransitionTime':'" + now + "'}]}");
        await RunAsync(seconds: 80);
        Assert.Equal(("n0 n0", 3), (Spread, _seen.Count));
    }

    [Fact]
    public async Task No_move_starts_whose_replacement_cannot_be_available_in_time()
    {
        await StartAsync();
        Patch(Web, "'spec':{'minReadySeconds':300}");
        await RunAsync(seconds: 350);
        Assert.Equal(("n0 n0", 2), (Spread, _seen.Count));
        await UntilReportedAsync("minReadySeconds");
    }

    [Fact]
    public async Task A_replacement_whose_capacity_is_taken_meanwhile_preempts_nothing()
    {
        await StartAsync();
        _cluster.Time.Advance(TimeSpan.FromMinutes(3));
        await _cluster.StepAsync();
        Assert.Single(Replicas, pod => ReplicaMove.ConditionOf(pod) is not null);
        _cluster.Add(new("batch", "team"), 6, "n0");
        _cluster.Add(new("batch", "team"), 8, "n1");
        await RunAsync(seconds: 60);
        await UntilReportedAsync("found no free capacity");
        Assert.Equal(("n0 n0", 16), (Spread, _cluster.Pods.Count));
    }

    [Theory]
    [InlineData(1, "n0 n1")]
    [InlineData(2, "n0 n0")]
    public async Task A_node_that_has_failed_twice_gets_no_replica_for_hours(int failures, string expected)
    {
        await StartAsync();
        await FailAsync("n1", failures);
        foreach (var spread in (string[])[expected, "n0 n1"])
        {
            _cluster.Time.Advance(TimeSpan.FromHours(3));
            await RunAsync(seconds: 60);
            Assert.Equal(spread, Spread);
        }
    }

    [Fact]
    public async Task A_failing_node_that_would_get_the_replacement_is_reported()
    {
        await StartAsync();
        await FailAsync("n1", count: 2);
        _cluster.AddNode("n2");
        _cluster.Add(new("batch", "team", Cpu: 2), node: "n2");
        await RunAsync(seconds: 150);
        await UntilReportedAsync("would go to n1, which keeps failing");
        Assert.Equal("n0 n0", Spread);
    }

    private async Task FailAsync(string node, int count)
    {
        for (var change = 0; change < 2 * count; change++)
        {
            var status = change % 2 == 0 ? "Unknown" : "True";
            Patch(new(Node.Resource, null, node),
                $"'status':{{'conditions':[{{'type':'Ready','status':'{status}'}}]}}");
            await RunAsync(seconds: 20);
        }
    }

    private void Patch(ResourceKey key, string members) => _cluster.Api.Patch(key, Given.Parse($"{{{members}}}"));

    private async Task UntilReportedAsync(string message) => await _cluster.Api.Until(
        () => _cluster.Api.All<Event>().FirstOrDefault(one => one.Message?.Contains(message) == true), message);

    private async Task StartAsync(int replicas = 2, string pod = "")
    {
        _cluster.AddQueue("team");
        _cluster.AddNode("n0");
        _cluster.Api.Create(Deployment.Resource, Given.Parse("{'metadata':{'name':'web','namespace':'team'},'spec':{"
            + $"'replicas':{replicas}," + "'selector':{'matchLabels':{'app':'web'}},'template':{'metadata':{'labels':"
            + "{'app':'web'}},'spec':{'priorityClassName':'high'," + pod
            + "'containers':[{'name':'c','image':'i','resources':{'requests':{'cpu':'1'}}}]}}}}"));
        await RunAsync(seconds: 50);
        Assert.Equal(replicas, Replicas.Count(one => one.IsReady));
        _cluster.AddNode("n1");
        await _cluster.StepAsync();
    }

    private async Task RunAsync(int seconds)
    {
        for (var elapsed = 0; elapsed < seconds; elapsed += 10)
        {
            _cluster.Time.Advance(TimeSpan.FromSeconds(10));
            await ReconcileAsync(new ReplicaSetReconciler());
            await ReconcileAsync(new DeploymentReconciler());
            await _cluster.StepAsync();
            _cluster.Terminating.ForEach(_cluster.Remove);
            _seen.UnionWith(Replicas.Select(pod => pod.Metadata.Uid));
            foreach (var pod in Replicas.Where(pod => _becomeReady && pod is { IsBound: true, IsReady: false }))
            {
                Patch(SteppedCluster.KeyOf(pod),
                    "'status':{'phase':'Running','conditions':[{'type':'Ready','status':'True'}]}");
            }
        }
    }

    private async Task ReconcileAsync<T>(IReconciler<T> reconciler) where T : class, IResource<T>
    {
        var api = _cluster.Api;
        var executor = new PlanExecutor(api, new EventRecorder(api, _cluster.Time, NullLogger.Instance), "test");
        foreach (var item in api.All<T>())
        {
            await executor.ExecuteAsync(reconciler.Reconcile(item, new StoredWorld(_cluster)), default);
        }
    }

    private sealed class StoredWorld(SteppedCluster cluster) : World
    {
        public override DateTimeOffset Now => cluster.Time.GetUtcNow();

        public override T? Get<T>(string? @namespace, string name) where T : class =>
            cluster.Api.Find<T>(@namespace, name);

        public override IEnumerable<T> All<T>(string? @namespace = null) => cluster.Api.All<T>(@namespace);

        public override IEnumerable<T> OwnedBy<T>(IResource owner) =>
            All<T>().Where(item => item.Metadata.ControllerRef?.Uid == owner.Metadata.Uid);

        public override IEnumerable<Pod> PodsOnNode(string nodeName) =>
            cluster.Pods.Where(pod => pod.Spec.NodeName == nodeName);
    }
}
