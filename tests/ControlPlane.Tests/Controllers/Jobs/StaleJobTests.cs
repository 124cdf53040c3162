using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client.Events;
using ControlPlane.Controllers.Jobs;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Controllers.Jobs;

public sealed class StaleJobTests
{
    [Fact]
    public async Task A_leader_with_a_stale_job_creates_no_pod()
    {
        var time = new FakeTimeProvider();
        var api = new TestApi(time);
        api.Create(Job.Resource, (JsonObject)JsonNode.Parse(
            """{"metadata":{"name":"j"},"spec":{"completions":1,"template":{"spec":{"restartPolicy":"Never","containers":[{"name":"c","image":"i"}]}}}}""")!);
        var older = api.Find<Job>("ns", "j")!;

        // The other leader's pod has succeeded, been counted and been deleted.
        var counted = (JsonObject)JsonNode.Parse("""{"status":{"succeeded":1}}""")!;
        api.Patch(new(Job.Resource, "ns", "j"), counted, "status");
        var outcome = await ReconcileAsync(api, older, time);

        Assert.IsType<PlanOutcome.Outdated>(outcome);
        Assert.Empty(api.All<Pod>());
        Assert.IsType<PlanOutcome.Succeeded>(await ReconcileAsync(api, api.Find<Job>("ns", "j")!, time));
        Assert.Empty(api.All<Pod>());
    }

    private static Task<PlanOutcome> ReconcileAsync(TestApi api, Job job, FakeTimeProvider time)
    {
        var plan = new JobReconciler().Reconcile(job, new ApiWorld(api, time.GetUtcNow()));
        return new PlanExecutor(api, new EventRecorder(api, time, NullLogger.Instance), "job-controller")
            .ExecuteAsync(plan, CancellationToken.None);
    }
}
