using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Scheduler;
using ControlPlane.Harness;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using static ControlPlane.Tests.Agent.Runtimes.RuntimeNode;

namespace ControlPlane.Tests.Controllers.Runtime;

/// <summary>Tests terms that start from a follower's caches (ADR 148).</summary>
public sealed class WarmStandbyTests : IAsyncDisposable
{
    private readonly TestApi _api = new();
    private readonly CancellationTokenSource _stopping = TestTimeout.CreateSource();
    private readonly SharedCaches _caches;
    private readonly List<Task> _running = [];

    public WarmStandbyTests()
    {
        _caches = new(_api, TimeProvider.System, NullLogger.Instance);
        _running.Add(WarmStandby.RunAsync(_caches, TimeProvider.System, NullLogger.Instance, _stopping.Token));
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await Task.WhenAll(_running);
        _stopping.Dispose();
    }

    [Fact]
    public async Task No_term_lists_a_kind_and_nothing_is_written_between_terms()
    {
        var sites = CustomDefinition.Read(_api.Create(CustomResourceDefinition.Resource, Parse("""
            metadata: {name: sites.example.test}
            spec:
              group: example.test
              scope: Namespaced
              names: {plural: sites, kind: Site}
              versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
            """)))!.Stored;
        for (var term = 1; term <= 3; term++)
        {
            var writeCount = _api.AttemptedWrites.Count;
            var orphan = _api.Create(sites, Parse("""
                metadata:
                  name: orphan
                  namespace: ns
                  ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: gone, uid: gone}]
                """));
            _api.Create(Job.Resource, Parse($$"""
                metadata: {name: j{{term}}, namespace: ns}
                spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]} } }
                """));
            await CatchUpAsync(Job.Resource);
            Assert.Equal(writeCount, _api.AttemptedWrites.Count);

            using var ended = CancellationTokenSource.CreateLinkedTokenSource(_stopping.Token);
            var leading = new ControllerRuntime(_api, others: context => new SchedulingLoop(context))
            {
                Caches = _caches,
                LatestRevision = () => _api.Revision,
            }.RunAsync(ended.Token);
            await _api.Until(
                () => _api.All<Pod>().Count == term && _api.Find(orphan.Key) is null ? _api : null, "work");
            await ended.CancelAsync();
            await leading;
        }

        Assert.Contains(sites.Kind, _api.ListedKinds);
        Assert.DoesNotContain(_api.ListedKinds.CountBy(kind => kind), lists => lists.Value > 1);
    }

    [Fact]
    public async Task A_term_never_sees_a_cache_that_is_older_than_its_start()
    {
        var stale = _api.Create(ConfigMap.Resource, Map("stale"));
        await CatchUpAsync(ConfigMap.Resource);
        var stall = new TaskCompletionSource();
        _api.DelayOf = _ => stall.Task;
        _api.Delete(stale.Key);
        _api.Create(ConfigMap.Resource, Map("current"));
        while (_api.BookmarkRequests.Reader.TryRead(out _)) continue;

        var seen = CatchUpAsync(ConfigMap.Resource);
        await Task.WhenAny(seen, _api.BookmarkRequests.Reader.ReadAsync(_stopping.Token).AsTask());
        stall.SetResult();
        Assert.Equal(["current"], await seen);
    }

    [Fact]
    public async Task A_new_change_overtakes_the_initial_objects_and_all_are_reconciled()
    {
        const int Count = 200;
        for (var number = 0; number < Count; number++) _api.Create(ConfigMap.Resource, Map($"old-{number}"));
        var order = new ConcurrentQueue<string>();
        var done = new TaskCompletionSource();
        var reconciler = new Observer(name =>
        {
            order.Enqueue(name);
            if (order.Count == Count + 1) done.SetResult();
            if (order.Count > 1) return;
            _api.Create(ConfigMap.Resource, Map("new"));
            CatchUpAsync(ConfigMap.Resource).GetAwaiter().GetResult();
        });
        _running.Add(new ControllerManager(
            _api, context => [new ReconcilerController<ConfigMap, Observer>(context, reconciler, workers: 1)])
        {
            Caches = _caches,
            LatestRevision = () => _api.Revision,
        }.RunAsync(_stopping.Token));

        await done.Task.WaitAsync(_stopping.Token);
        Assert.Contains("new", order.Take(20));
        Assert.Distinct(order);
    }

    [Fact]
    public async Task The_client_of_an_ended_term_writes_nothing_and_does_not_affect_other_clients()
    {
        var deposed = _api.Elect();
        var body = """{"metadata":{"generateName":"m-"}}"""u8.ToArray();
        var map = await deposed.CreateAsync(ConfigMap.Resource, "ns", body, new(), _stopping.Token);
        var leader = _api.Elect();

        var error = await Assert.ThrowsAsync<ApiException>(() => deposed.DeleteAsync(map.Key, new(), _stopping.Token));
        Assert.Contains("no longer leads", error.Message);
        await leader.CreateAsync(ConfigMap.Resource, "ns", body, new(), _stopping.Token);
        await _api.CreateAsync(ConfigMap.Resource, "ns", body, new(), _stopping.Token);
        Assert.Equal(3, _api.All<ConfigMap>().Count);
    }

    private static JsonObject Map(string name) => Parse($"metadata: {{name: {name}, namespace: ns}}");

    /// <returns>The names that a handler of a new term sees until its informer has synced.</returns>
    private async Task<string[]> CatchUpAsync(ResourceDescriptor kind)
    {
        var informers = new InformerSet(_api, TimeProvider.System, NullLogger.Instance)
        {
            Caches = _caches,
            RevisionMin = _api.Revision,
        };
        var seen = new ConcurrentQueue<string>();
        informers.For(kind).OnChange(change => seen.Enqueue(change.Latest.Name));
        using var ended = new CancellationTokenSource();
        var running = informers.RunAsync(ended.Token);
        await informers.For(kind).WhenSynced(_stopping.Token);
        await ended.CancelAsync();
        await running;
        return [.. seen];
    }

    private sealed class Observer(Action<string> observe) : IReconciler<ConfigMap>
    {
        public static string Name => "observer";

        public static Interest Interest => Interest.For<ConfigMap>();

        public Plan Reconcile(ConfigMap resource, World world)
        {
            observe(resource.Metadata.Name);
            return new();
        }
    }
}
