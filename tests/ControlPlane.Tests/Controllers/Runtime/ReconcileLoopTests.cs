using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Client.Events;
using ControlPlane.Controllers.DaemonSets;
using ControlPlane.Controllers.Deployments;
using ControlPlane.Controllers.ReplicaSets;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Runtime.Plugins;
using ControlPlane.Controllers.StatefulSets;
using ControlPlane.Harness;
using ControlPlane.Health.Objects;
using ControlPlane.Health.Problems;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Controllers.Runtime;

/// <summary>Runs real controllers in a loop for two simulated minutes, and counts every write to the store.</summary>
public sealed class ReconcileLoopTests
{
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(500);

    private readonly FakeTimeProvider _time = new(new DateTimeOffset(2026, 1, 1, 0, 0, 0, TimeSpan.Zero));
    private readonly TestApi _api;
    private readonly ControllerContext _context;

    public ReconcileLoopTests()
    {
        _api = new(_time);
        var events = new EventRecorder(_api, _time, NullLogger.Instance);
        var informers = new InformerSet(_api, TimeProvider.System, NullLogger.Instance) { Events = events };
        _context = new(_api, informers, events, _time, NullLogger.Instance);
    }

    [Theory]
    [InlineData("StatefulSet")]
    [InlineData("Deployment")]
    [InlineData("DaemonSet")]
    public Task A_workload_whose_node_rejects_its_pods_is_slowed_and_named(string kind)
    {
        _api.Create(Node.Resource, Given.Parse(
            "{'metadata':{'name':'n'},'status':{'conditions':[{'type':'Ready','status':'True'}]}}"));
        var node = kind == "DaemonSet" ? "" : "'nodeName':'n',";
        var workload = _api.Create(KindTable.Served.All.Single(one => one.Kind.Kind == kind), Given.Parse(
            "{'metadata':{'name':'spin'},'spec':{'selector':{'matchLabels':{'a':'b'}},'template':{'metadata':"
            + "{'labels':{'a':'b'}},'spec':{" + node + "'containers':[{'name':'c','image':'i'}]}}}}"));
        return AssertSlowedAndNamedAsync(workload, "too large",
            new ReconcilerController<StatefulSet, StatefulSetReconciler>(_context, new(), 1),
            new ReconcilerController<Deployment, DeploymentReconciler>(_context, new(), 1),
            new ReconcilerController<ReplicaSet, ReplicaSetReconciler>(_context, new(), 1),
            new ReconcilerController<DaemonSet, DaemonSetReconciler>(_context, new(), 1),
            new ReconcilerController<Pod, RejectingNode>(_context, new(_api), 1));
    }

    [Fact]
    public Task A_plugin_with_a_time_in_the_status_is_slowed_and_named() => AssertSlowedAndNamedAsync(
        NewJob(), "keeps changing job.batch/j", PluginOf("stamper", new LoopBrakeTests.Stamper()));

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public Task A_plugin_whose_child_has_a_random_name_is_slowed_and_named(bool replaces) => AssertSlowedAndNamedAsync(
        NewJob(), "keeps creating objects with new names", PluginOf("namer", new RandomNamer(replaces)));

    [Theory]
    [InlineData(true, "keeps changing job.batch/j")]
    [InlineData(false, "keeps changing configmap/shared")]
    public Task Two_plugins_that_fight_over_a_field_are_slowed_and_named(bool isOwnField, string cause)
    {
        _api.Create(ConfigMap.Resource, Given.Parse("{'metadata':{'name':'shared'}}"));
        return AssertSlowedAndNamedAsync(
            NewJob(), cause, PluginOf("a", new Rival("a", isOwnField)), PluginOf("b", new Rival("b", isOwnField)));
    }

    private ResourceObject NewJob() => _api.Create(Job.Resource, Given.Parse(LoopBrakeTests.JobJson));

    private PluginController<Job, T> PluginOf<T>(string name, T reconciler) where T : IReconciler<Job>
    {
        var faults = new FaultIsolator(null, "", null, TimeProvider.System, NullLogger.Instance);
        return new(_context, new PluginContext(name, faults), "c", reconciler, 1);
    }

    private async Task AssertSlowedAndNamedAsync(ResourceObject item, string cause, params IController[] controllers)
    {
        using var stop = TestTimeout.CreateSource();
        var running = Task.WhenAll(
            [_context.Informers.RunAsync(stop.Token), .. controllers.Select(one => one.RunAsync(stop.Token))]);
        try
        {
            await PassMinuteAsync(controllers, stop.Token);
            Assert.Contains(Problems(), problem => problem.About == item.Key && problem.Reason.Contains(cause));
            Assert.Contains(_api.All<Event>(), one => one.Reason == "ReconcileLoop" && one.Message!.Contains(cause));
            var before = _api.Revision;
            await PassMinuteAsync(controllers, stop.Token);
            Assert.InRange(_api.Revision - before, 1, 29);
            Assert.Contains(Problems(), problem => problem.About == item.Key && problem.Reason.Contains(cause));
        }
        finally
        {
            await stop.CancelAsync();
            await running;
        }
    }

    // The clock advances only while the controllers rest, so a loop that is not slowed ends in a timeout.
    private async Task PassMinuteAsync(IController[] controllers, CancellationToken stop)
    {
        int restCount;
        for (var passed = TimeSpan.Zero; passed < TimeSpan.FromMinutes(1); passed += Step)
        {
            restCount = 0;
            await Eventually.UntilAsync(IsAtRestAsync, () => $"the controllers are still writing after {passed}");
            _time.Advance(Step);
        }

        async Task<bool> IsAtRestAsync()
        {
            var revision = _api.Revision;
            foreach (var informer in _context.Informers.All)
            {
                await informer.WhenSynced(stop);
                await informer.CatchUpAsync(revision, stop);
            }

            var isIdle = controllers.Cast<IQueueWorker>().All(worker => worker.IsIdle);
            await _context.Events.WriteBatchAsync(stop);

            // A cache is ahead of its handlers, so one idle moment proves nothing.
            restCount = isIdle && revision == _api.Revision ? restCount + 1 : 0;
            return restCount >= 2;
        }
    }

    private List<ClusterProblem> Problems()
    {
        // TestApi gives its namespaces the same UIDs as the first objects.
        var items = WatchedKind.Among(KindTable.Served).Where(kind => kind.Resource != Namespace.Resource)
            .SelectMany(kind => _api.All(kind.Resource).Select(kind.Read));
        return [.. new ClusterSnapshot(items, _time.GetUtcNow()).Problems];
    }

    private sealed class RandomNamer(bool replaces) : IReconciler<Job>
    {
        public static Interest Interest => Interest.For<Job>().Owns<ConfigMap>();

        public Plan Reconcile(Job resource, World world)
        {
            var name = $"c{Guid.NewGuid():N}";
            if (replaces) return new Plan().Own(resource, new ConfigMap { Metadata = new() { Name = name } });
            return new Plan().Create(ConfigMap.Resource, Given.Parse("{'metadata':{'namespace':'ns','name':'" + name
                + "','ownerReferences':[{'apiVersion':'batch/v1','kind':'Job','name':'j','controller':true,'uid':'"
                + resource.Metadata.Uid + "'}]}}"));
        }
    }

    private sealed class Rival(string color, bool isOwnField) : IReconciler<Job>
    {
        public static Interest Interest => Interest.For<Job>().Watches<ConfigMap>(_ => [new ObjectName("ns", "j")]);

        public Plan Reconcile(Job resource, World world)
        {
            var map = world.Get<ConfigMap>("ns", "shared")!;
            var labels = isOwnField ? resource.Metadata.Labels : map.Metadata.Labels;
            if (labels?.GetValueOrDefault("color") == color) return new();
            var patch = Given.Parse("{'metadata':{'labels':{'color':'" + color + "'}}}");
            return isOwnField ? new Plan().Patch(resource, patch) : new Plan().Patch(map, patch);
        }
    }

    /// <summary>Stands in for the scheduler and an agent.</summary>
    private sealed class RejectingNode(TestApi api) : IReconciler<Pod>
    {
        public static Interest Interest => Interest.For<Pod>();

        public Plan Reconcile(Pod resource, World world)
        {
            if (!resource.IsBound) api.Bind(resource, "n");
            if (!resource.IsBound || resource.IsFinished) return new();
            var status = new JsonObject { ["phase"] = "Failed", ["reason"] = "OutOfmemory", ["message"] = "too large" };
            return new Plan().Patch(resource, new() { ["status"] = status }, "status");
        }
    }
}
