using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Client.Events;
using ControlPlane.Controllers.Deployments;
using ControlPlane.Controllers.ReplicaSets;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Harness;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Controllers.Deployments;

public sealed class HugeDeploymentTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly TestApi _api;

    public HugeDeploymentTests() => _api = new(_time);

    [Theory]
    [InlineData("\"25%\"", Explicit = true, Timeout = TestTimeout.WholeTestMs, Traits = ["Speed", "Slow"])]
    [InlineData("\"2147483647%\"", Explicit = true, Timeout = TestTimeout.WholeTestMs, Traits = ["Speed", "Slow"])]
    [InlineData("2147483647", Explicit = true, Timeout = TestTimeout.WholeTestMs, Traits = ["Speed", "Slow"])]
    public async Task Two_billion_replicas_are_rolled_and_scaled_without_overflow_and_5000_pods_wait_for_a_node(
        string surge)
    {
        _api.Create(Deployment.Resource, (JsonObject)JsonNode.Parse("""
            {"metadata":{"name":"d"},"spec":{"replicas":2147483647,"selector":{"matchLabels":{"app":"d"}},
            "strategy":{"rollingUpdate":{"maxSurge":SURGE,"maxUnavailable":"25%"}},
            "template":{"metadata":{"labels":{"app":"d"}},"spec":{"containers":[{"name":"c","image":"one"}]}}}}
            """.Replace("SURGE", surge, StringComparison.Ordinal))!);
        await ReconcileAsync();
        Assert.Equal(int.MaxValue, _api.All<ReplicaSet>().Single().Replicas);
        Assert.Equal(5000, _api.All(Pod.Resource).Count);

        // Change the template, then scale during the rollout. Both sets are scaled proportionally.
        Patch("""{"spec":{"template":{"spec":{"containers":[{"name":"c","image":"two"}]}}}}""");
        await ReconcileAsync();
        Patch("""{"spec":{"replicas":2147483646}}""");
        await ReconcileAsync();
        Assert.All(_api.All<ReplicaSet>(), set => Assert.InRange(set.Replicas, 0, int.MaxValue));
        Assert.True(_api.All<ReplicaSet>().Sum(set => (long)set.Replicas) <= int.MaxValue);
    }

    private void Patch(string patch) =>
        _api.Patch(new(Deployment.Resource, "ns", "d"), (JsonObject)JsonNode.Parse(patch)!);

    private async Task ReconcileAsync()
    {
        var executor = new PlanExecutor(_api, new EventRecorder(_api, _time, NullLogger.Instance), "controller");
        for (var round = 0; round < 15; round++)
        {
            var world = new ApiWorld(_api, _time.GetUtcNow());
            var rollout = new DeploymentReconciler().Reconcile(_api.Find<Deployment>("ns", "d")!, world);
            Assert.IsType<PlanOutcome.Succeeded>(await executor.ExecuteAsync(rollout, CancellationToken.None));
            foreach (var set in _api.All<ReplicaSet>())
            {
                var plan = new ReplicaSetReconciler().Reconcile(set, new ApiWorld(_api, _time.GetUtcNow()));
                Assert.IsType<PlanOutcome.Succeeded>(await executor.ExecuteAsync(plan, CancellationToken.None));
            }
        }
    }
}
