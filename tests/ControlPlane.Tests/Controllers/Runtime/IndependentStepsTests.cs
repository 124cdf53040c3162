using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Controllers.Runtime;

public sealed class IndependentStepsTests
{
    private readonly TestApi _api = new();
    private readonly Plan _plan = new();
    private int _builtCount;

    public IndependentStepsTests() => _api.Reject = (_, key) => key.Name.StartsWith("bad", StringComparison.Ordinal)
        ? ApiErrors.Forbidden(key.Resource, key.Name, "denied")
        : null;

    private IEnumerable<string> Names => _api.All(ConfigMap.Resource).Select(item => item.Name);

    [Fact]
    public async Task A_rejection_in_a_group_skips_only_the_rest_of_that_group()
    {
        var old = _api.Create(ConfigMap.Resource, Map("old"));
        _plan.Independently("a", () => Create("bad"));
        _plan.Independently("b", () => Create("other"));
        _plan.Independently("a", () => _plan.Delete(old));
        Create("last");

        var outcome = Assert.IsType<PlanOutcome.Succeeded>(await ExecuteAsync());

        Assert.Equal(["a"], outcome.RejectedGroups.Keys);
        Assert.Equal(["last", "old", "other"], Names);
    }

    [Theory]
    [InlineData(90_000, 5)]
    [InlineData(1_000_000, 10_000)]
    public async Task A_large_child_is_not_retried_at_once(int sizeBytes, int delayMilliseconds)
    {
        var child = Map("bad");
        child["data"] = new JsonObject { ["text"] = new string('x', sizeBytes) };
        _plan.Independently("a", () => _plan.Create(ConfigMap.Resource, child));

        var rejected = RejectedGroups.None.After(_plan, held: null, await ExecuteAsync(), TimeSpan.Zero);

        Assert.Equal(TimeSpan.FromMilliseconds(delayMilliseconds), rejected.NextRetry);
    }

    [Fact]
    public async Task Few_large_children_are_built_if_all_are_rejected()
    {
        foreach (var name in Enumerable.Range(0, 100).Select(index => $"bad-{index}"))
        {
            _plan.Independently(name, () => _plan.Create(ConfigMap.Resource, () =>
            {
                _builtCount++;
                var child = Map(name);
                child["data"] = new JsonObject { ["text"] = new string('x', 1_000_000) };
                return child;
            }));
        }

        Assert.Equal(100, (await ExecuteAsync()).RejectedGroups.Count);
        Assert.Equal(5, _builtCount);
    }

    [Fact]
    public async Task A_group_waits_for_the_ungrouped_steps_before_it()
    {
        _plan.Delete(_api.Create(ConfigMap.Resource, Map("bad")));
        _plan.Independently("a", () => _plan.Delete(_api.Create(ConfigMap.Resource, Map("old"))));

        Assert.IsType<PlanOutcome.Rejected>(await ExecuteAsync());
        Assert.Equal(["bad", "old"], Names);
    }

    [Fact]
    public async Task A_conflict_in_a_group_ends_the_plan()
    {
        var stale = _api.Create(ConfigMap.Resource, Map("stale"));
        _api.Patch(stale.Key, new() { ["data"] = new JsonObject { ["a"] = "1" } });
        _plan.Independently("a", () => _plan.Patch(stale, new() { ["data"] = new JsonObject { ["a"] = "2" } }));
        _plan.Independently("b", () => Create("other"));

        Assert.IsType<PlanOutcome.Outdated>(await ExecuteAsync());
        Assert.Equal(["stale"], Names);
    }

    [Fact]
    public async Task After_a_quota_on_the_count_no_other_object_of_the_kind_is_built()
    {
        const string Quota = "exceeded quota: q, requested: configmaps=1, used: configmaps=3, limited: configmaps=3";
        _api.Reject = (_, key) => ApiErrors.Forbidden(key.Resource, key.Name, Quota);
        for (var i = 0; i < 500; i++) _plan.Independently($"g{i}", () => Create($"m{i}"));

        var outcome = await ExecuteAsync();

        Assert.Equal(1, _builtCount);
        Assert.Equal(Quota, outcome.RejectedGroups["g499"].Status.Message);
    }

    [Fact]
    public async Task A_full_quota_does_not_stop_the_writes_of_another_namespace()
    {
        const string Quota = "exceeded quota: q, requested: configmaps=1, used: configmaps=3, limited: configmaps=3";
        _api.Reject = (_, key) => key.Namespace == "ns" ? ApiErrors.Forbidden(key.Resource, key.Name, Quota) : null;
        var elsewhere = Map("elsewhere");
        elsewhere["metadata"]!["namespace"] = "default";
        _plan.Independently("a", () => _plan.Create(ConfigMap.Resource, Map("full")));
        _plan.Independently("b", () => _plan.Create(ConfigMap.Resource, elsewhere));

        var outcome = await ExecuteAsync();

        Assert.Equal(["a"], outcome.RejectedGroups.Keys);
        Assert.Equal(["elsewhere"], Names);
    }

    [Fact]
    public async Task Many_similar_rejections_end_the_attempts()
    {
        for (var i = 0; i < 500; i++) _plan.Independently($"g{i}", () => Create($"bad{i}"));

        var outcome = await ExecuteAsync();

        Assert.InRange(_builtCount, 64, 127);
        Assert.Equal(500, outcome.RejectedGroups.Count);
    }

    [Fact]
    public async Task The_owner_sees_the_error_and_gets_an_event_until_the_write_is_allowed()
    {
        using var stop = new CancellationTokenSource();
        _api.Create(Secret.Resource, Map("owner"));
        var running = new ControllerManager(
            _api, context => [new ReconcilerController<Secret, Reporter>(context, new(), 1)]).RunAsync(stop.Token);

        await UntilReportedAsync("configmaps \"bad\" is forbidden: denied");
        var warning = await _api.Until(() => _api.All<Event>() is [var first, ..] ? first : null, "an event");
        Assert.Equal(("owner", "FailedCreate"), (warning.InvolvedObject.Name, warning.Reason));
        _api.Reject = (_, _) => null;
        await UntilReportedAsync("none");

        Assert.Equal(["bad"], Names);
        await stop.CancelAsync();
        await running;
    }

    private Task<Secret> UntilReportedAsync(string error) => _api.Until(
        () => _api.All<Secret>().FirstOrDefault(one => one.Metadata.Annotations?["error"] == error), error);

    private void Create(string name) => _plan.Create(ConfigMap.Resource, () =>
    {
        Interlocked.Increment(ref _builtCount);
        return Map(name);
    });

    private Task<PlanOutcome> ExecuteAsync() =>
        new PlanExecutor(_api, new(_api, TimeProvider.System, NullLogger.Instance), "test")
            .ExecuteAsync(_plan, TestContext.Current.CancellationToken);

    private static JsonObject Map(string name) =>
        new() { ["metadata"] = new JsonObject { ["name"] = name, ["namespace"] = "ns" } };

    private sealed class Reporter : IReconciler<Secret>
    {
        public static string Name => "reporter";

        public static Interest Interest => Interest.For<Secret>();

        public Plan Reconcile(Secret resource, World world)
        {
            var plan = new Plan();
            plan.Independently("child", () => plan.Create(ConfigMap.Resource, Map("bad")));
            var error = world.RejectionOf("child") ?? "none";
            if (resource.Metadata.Annotations?["error"] == error) return plan;
            var annotations = new JsonObject { ["error"] = error };
            return plan.Patch(resource, new() { ["metadata"] = new JsonObject { ["annotations"] = annotations } });
        }
    }
}
