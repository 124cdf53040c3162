using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ServiceAccounts;
using ControlPlane.Api.Views;
using ControlPlane.Controllers;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Harness;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Controllers.Runtime;

/// <summary>Runs the whole runtime against the in-memory server, in real time but without fixed sleeps.</summary>
public sealed class ControllerRuntimeTests : IAsyncLifetime
{
    private readonly TestApi _api = new(TimeProvider.System);
    private readonly ConcurrentQueue<string> _log = [];
    private readonly CancellationTokenSource _leadership = new();
    private Task _running = Task.CompletedTask;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await _leadership.CancelAsync();
        await _running;
        _leadership.Dispose();
    }

    [Fact]
    public async Task Jobs_run_to_completion_and_no_pod_is_created_twice()
    {
        Start();
        _ = RunPodsAsync();
        for (var i = 0; i < 30; i++) _api.Create(Job.Resource, Parse(FiveOf.Replace("NAME", $"j{i}")));
        await _api.Until(() => _api.All<Job>().All(job => job.IsComplete) ? _api : null, "every job complete");
        Assert.Equal(150, _api.All<Pod>().Count);
        Assert.All(_api.All<Job>(), job => Assert.Equal(5, job.Status.Succeeded));
    }

    [Fact]
    public async Task Background_deletion_deletes_the_pods()
    {
        var job = await RunningJob();
        _api.Delete(job, new(DeletePropagation.Background));
        await _api.Until(() => _api.All<Pod>().Count == 0 ? _api : null, "no pod");
    }

    [Fact]
    public async Task Foreground_deletion_deletes_the_owner_last()
    {
        var job = await RunningJob();
        _api.DrainChanges();
        _api.Delete(job, new(DeletePropagation.Foreground));
        await _api.Until(() => _api.Find(job) is null ? _api : null, "the job is gone");
        Assert.Equal(["Pod", "Job"], _api.DrainChanges().Where(change => change.Type == WatchEventType.Deleted)
            .Select(change => change.Object!.Resource.Kind.Kind));
    }

    [Fact]
    public async Task An_orphaning_deletion_leaves_the_pods_without_an_owner()
    {
        var job = await RunningJob();
        _api.Delete(job, new(DeletePropagation.Orphan));
        await _api.Until(() => _api.Find(job) is null && _api.All<Pod>() is [{ Metadata.Finalizers: null, Metadata.OwnerReferences: null }] ? _api : null, "the pod alone");
    }

    [Fact]
    public async Task An_object_with_a_missing_owner_is_deleted_unless_it_has_another_owner()
    {
        var owner = _api.Create(ConfigMap.Resource, Parse("""{"metadata":{"name":"owner"}}""")).Uid;
        _api.Create(ConfigMap.Resource, Parse("""{"metadata":{"name":"lost","ownerReferences":[{"apiVersion":"v1","kind":"ConfigMap","name":"never","uid":"u0"}]}}"""));
        _api.Create(ConfigMap.Resource, Parse("""{"metadata":{"name":"kept","ownerReferences":[{"apiVersion":"v1","kind":"ConfigMap","name":"never","uid":"u0"},{"apiVersion":"v1","kind":"ConfigMap","name":"owner","uid":"OWNER"}]}}""".Replace("OWNER", owner)));
        _api.Create(ConfigMap.Resource, Parse("""{"metadata":{"name":"foreign","ownerReferences":[{"apiVersion":"example.com/v1","kind":"Unknown","name":"x","uid":"u2"}]}}"""));
        Start();
        await _api.Until(() => _api.Find<ConfigMap>("ns", "lost") is null && _api.Find<ConfigMap>("ns", "kept")!.Metadata.OwnerReferences is [var left] && left.Uid == owner ? _api : null, "lost gone, kept untied");
        Assert.NotNull(_api.Find<ConfigMap>("ns", "foreign"));
    }

    [Fact]
    public async Task A_namespace_gets_its_defaults_and_is_emptied_before_removal()
    {
        Start(new() { CaCertificate = () => "PEM" });
        _api.Create(Namespace.Resource, Parse("""{"metadata":{"name":"team"},"spec":{"finalizers":["kubernetes"]},"status":{"phase":"Active"}}"""));
        await _api.Until(() => _api.Find<ServiceAccount>("team", "default"), "the default account");
        await _api.Until(() => _api.Find<ConfigMap>("team", "kube-root-ca.crt") is { } map && map.Data!["ca.crt"] == "PEM" ? map : null, "the CA");

        _api.Create(ConfigMap.Resource, Parse("""{"metadata":{"name":"held","namespace":"team","finalizers":["example.com/wait"]}}"""));
        var deletedAt = TimeProvider.System.GetTimestamp();
        _api.Delete(new(Namespace.Resource, null, "team"), new());
        await _api.Until(() => _api.Find<ServiceAccount>("team", "default") is null ? _api : null, "it is emptied");
        Assert.InRange(TimeProvider.System.GetElapsedTime(deletedAt).TotalSeconds, 4.9, double.MaxValue);
        var waiting = await _api.Until(() => _api.Find<Namespace>(null, "team") is { } team && team.Status.Conditions.IsTrue("NamespaceFinalizersRemaining") ? team : null, "the namespace waits and says why");
        Assert.Equal("Some content in the namespace has finalizers remaining: example.com/wait in 1 resource instances", waiting.Status.Conditions.Find("NamespaceFinalizersRemaining")!.Message);
        Assert.Equal("Some resources are remaining: configmaps has 1 resource instances", waiting.Status.Conditions.Find("NamespaceContentRemaining")!.Message);

        _api.Patch(new(ConfigMap.Resource, "team", "held"), Parse("""{"metadata":{"finalizers":null}}"""));
        await _api.Until(() => _api.Find<Namespace>(null, "team") is null ? _api : null, "the namespace is gone");
        Assert.DoesNotContain(_api.All(ConfigMap.Resource), item => item.Namespace == "team");
    }

    [Fact]
    public async Task A_namespace_keeps_its_other_objects_until_its_pods_have_stopped()
    {
        _api.Create(Namespace.Resource, Parse("""{"metadata":{"name":"team"},"spec":{"finalizers":["kubernetes"]}}"""));
        var map = _api.Create(ConfigMap.Resource, Parse("""{"metadata":{"name":"c","namespace":"team"}}""")).Key;
        var pod = _api.Create(Pod.Resource, Parse("""
            {"metadata": {"name": "p", "namespace": "team", "finalizers": ["example.com/wait"]},
             "spec": {"containers": [{"name": "c", "image": "i"}]}}
            """)).Key;
        Start();
        _api.Delete(new(Namespace.Resource, null, "team"), new());
        await _api.Until(() => _api.Find<Namespace>(null, "team")!.Status.Conditions.Find("NamespaceContentRemaining")
            is { Message: "Some resources are remaining: pods has 1 resource instances" } found ? found : null, "pods");
        Assert.NotNull(_api.Find(map));

        _api.Patch(pod, Parse("""{"metadata":{"finalizers":null}}"""));
        await _api.Until(() => _api.Find<Namespace>(null, "team") is null ? _api : null, "the namespace is gone");
    }

    [Fact]
    public async Task A_task_that_its_framework_never_acknowledges_does_not_block_a_namespace()
    {
        _api.Create(Namespace.Resource, Parse("""{"metadata":{"name":"team"},"spec":{"finalizers":["kubernetes"]}}"""));
        var uid = _api.Create(Framework.Resource,
            Parse("""{"metadata":{"name":"f","namespace":"team"},"spec":{"resources":{"cpu":1}}}""")).Uid;
        _api.Create(Pod.Resource, Parse($$"""
            {"metadata": {"name": "p", "namespace": "team", "finalizers": ["{{Framework.TrackingFinalizer}}"],
              "ownerReferences": [{"apiVersion": "controlplane.dev/v1", "kind": "Framework", "name": "f",
                "uid": "{{uid}}", "controller": true}]},
             "spec": {"containers": [{"name": "c", "image": "i"}]} }
            """));
        Start();
        _api.Delete(new(Namespace.Resource, null, "team"), new());
        await _api.Until(() => _api.Find<Namespace>(null, "team") is null ? _api : null, "the namespace is gone");
    }

    [Fact]
    public async Task A_reconciler_that_throws_is_logged_and_retried_without_affecting_others()
    {
        Start(null, context => new ReconcilerController<ConfigMap, Throwing>(context, new(), 1));
        _api.Create(ConfigMap.Resource, Parse("""{"metadata":{"name":"bad"}}"""));
        _api.Create(ConfigMap.Resource, Parse("""{"metadata":{"name":"good"}}"""));
        await _api.Until(() => _api.Find<ConfigMap>("ns", "good")!.Metadata.Annotations?.ContainsKey("seen") == true ? _api : null, "the good one is worked on");
        await _api.Until(() => _api.All<Event>().FirstOrDefault(item => item.Reason == "ReconcileFailed"), "the bad one is told");
        Assert.Contains(_log, line => line.StartsWith("grumpy: ns/bad: failed, retrying in", StringComparison.Ordinal)
            && line.EndsWith(": I do not like it", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_rejected_create_is_retried_until_it_is_allowed()
    {
        _api.Reject = (verb, key) => verb == "create" && key.Resource.Kind == Pod.Resource.Kind
            ? ApiErrors.Forbidden(Pod.Resource, key.Name, "exceeded quota") : null;
        Start();
        _api.Create(Job.Resource, Parse(OneJob));
        await _api.Until(() => _api.All<Event>().FirstOrDefault(item => item.Reason == "FailedCreate"), "the refusal is told");
        await _api.Until(() => _api.All<Job>()[0].Status.StartTime is null ? null : _api, "the status is written all the same");
        _api.Reject = (_, _) => null;
        await _api.Until(() => _api.All<Pod>().FirstOrDefault(), "the pod");
    }

    [Fact]
    public async Task A_reconciler_that_creates_while_creates_are_held_waits_longer_each_time()
    {
        _api.Reject = (verb, key) => verb == "create" && key.Resource == Pod.Resource
            ? ApiErrors.Forbidden(Pod.Resource, key.Name, "exceeded quota")
            : null;
        var deaf = new AlwaysCreating();
        Start(null, context => new ReconcilerController<ConfigMap, AlwaysCreating>(context, deaf, 1));
        _api.Create(ConfigMap.Resource, Parse("""{"metadata":{"name":"any"}}"""));
        var taken = await deaf.NineAttempts.OrTimeoutAsync();

        // The backoff is 5 ms, 10 ms, 20 ms and so on. Without it, nine attempts take only a millisecond or two.
        Assert.True(taken > TimeSpan.FromMilliseconds(100), $"nine attempts in {taken.TotalMilliseconds} ms");
    }

    [Fact]
    public async Task Losing_leadership_stops_every_task()
    {
        await RunningJob();
        await _leadership.CancelAsync();
        await _running.OrTimeoutAsync();
    }

    private const string FiveOf = """{"metadata":{"name":"NAME"},"spec":{"completions":5,"parallelism":3,"backoffLimit":0,"template":{"spec":{"restartPolicy":"Never","containers":[{"name":"c","image":"i"}]}}}}""";
    private const string OneJob = """{"metadata":{"name":"j"},"spec":{"completions":1,"parallelism":1,"backoffLimit":6,"template":{"spec":{"restartPolicy":"Never","containers":[{"name":"c","image":"i"}]}}}}""";

    private async Task<ResourceKey> RunningJob()
    {
        Start();
        _api.Create(Job.Resource, Parse(OneJob));
        await _api.Until(() => _api.All<Pod>().FirstOrDefault(), "a pod");
        await _api.Until(() => _api.All<Job>()[0].Status.Active == 1 ? _api : null, "an active job");
        return new(Job.Resource, "ns", "j");
    }

    private void Start(ControllerOptions? options = null, params Func<ControllerContext, IController>[] others)
    {
        options ??= new() { NamespaceDeletionDelay = TimeSpan.Zero };
        _running = new ControllerRuntime(_api, options, logger: new LineLogger(_log.Enqueue), others: [.. others])
            .RunAsync(_leadership.Token);
    }

    // A minimal kubelet that marks every new pod as succeeded.
    private async Task RunPodsAsync()
    {
        await foreach (var change in _api.WatchAsync(Pod.Resource, ListQuery.All, _api.Revision, _leadership.Token))
        {
            if (change is not { Type: WatchEventType.Added, Object: { } item }) continue;
            _api.Patch(item.Key, new() { ["status"] = new JsonObject { ["phase"] = "Succeeded" } }, "status");
        }
    }

    private static JsonObject Parse(string json) => (JsonObject)JsonNode.Parse(json)!;

    /// <summary>A reconciler that ignores <c>MayCreate</c>.</summary>
    private sealed class AlwaysCreating : IReconciler<ConfigMap>
    {
        private readonly TaskCompletionSource<TimeSpan> _nine = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private int _attemptCount;
        private long _started;

        public static string Name => "deaf";

        public static Interest Interest => Interest.For<ConfigMap>();

        /// <summary>The time from the first attempt to the ninth.</summary>
        public Task<TimeSpan> NineAttempts => _nine.Task;

        public Plan Reconcile(ConfigMap resource, World world)
        {
            if (_attemptCount == 0) _started = Stopwatch.GetTimestamp();
            if (++_attemptCount == 9) _nine.SetResult(Stopwatch.GetElapsedTime(_started));
            return new Plan().Create(Pod.Resource, Parse("""{"metadata":{"name":"p","namespace":"ns"}}"""));
        }
    }

    private sealed class Throwing : IReconciler<ConfigMap>
    {
        public static string Name => "grumpy";

        public static Interest Interest => Interest.For<ConfigMap>();

        public Plan Reconcile(ConfigMap resource, World world)
        {
            if (resource.Metadata.Name == "bad") throw new NotSupportedException("I do not like it");
            return new Plan().Patch(resource, new() { ["metadata"] = new JsonObject { ["annotations"] = new JsonObject { ["seen"] = "yes" } } });
        }
    }
}
