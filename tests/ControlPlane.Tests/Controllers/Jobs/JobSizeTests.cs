using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client.Events;
using ControlPlane.Controllers.Jobs;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Controllers.Jobs;

public sealed class JobSizeTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly TestApi _api;

    public JobSizeTests() => _api = new(_time);

    [Fact(Explicit = true)]
    public async Task A_job_of_two_billion_pods_limits_its_pending_pods_and_continues_as_they_are_scheduled()
    {
        _api.Create(Job.Resource, (JsonObject)JsonNode.Parse(
            """{"metadata":{"name":"j"},"spec":{"parallelism":2147483647,"completions":2147483647,"template":{"spec":{"restartPolicy":"Never","containers":[{"name":"c","image":"i"}]}}}}""")!);
        Assert.Equal(5000, await ReconcileUntilQuietAsync());
        foreach (var pod in _api.All<Pod>().Take(700))
        {
            _api.Patch(new(Pod.Resource, "ns", pod.Metadata.Name),
                new() { ["spec"] = new JsonObject { ["nodeName"] = "n" } });
        }

        Assert.Equal(5700, await ReconcileUntilQuietAsync());
        var reported = Assert.Single(_api.All<Event>(), item => item.Reason == "PodsHeldBack");
        Assert.Contains("at most 5000 can be pending", reported.Message);
    }

    /// <summary>Reconciles until no more pods are created, at most 30 times, and returns the pod count.</summary>
    private async Task<int> ReconcileUntilQuietAsync()
    {
        var recorder = new EventRecorder(_api, _time, NullLogger.Instance);
        var executor = new PlanExecutor(_api, recorder, "job-controller");
        var before = -1;
        for (var round = 0; before != _api.All(Pod.Resource).Count && round < 30; round++)
        {
            before = _api.All(Pod.Resource).Count;
            var plan = new JobReconciler().Reconcile(_api.Find<Job>("ns", "j")!, new ApiWorld(_api, _time.GetUtcNow()));
            Assert.IsType<PlanOutcome.Succeeded>(await executor.ExecuteAsync(plan, CancellationToken.None));
            await recorder.WriteBatchAsync(CancellationToken.None);
        }

        return _api.All(Pod.Resource).Count;
    }
}
