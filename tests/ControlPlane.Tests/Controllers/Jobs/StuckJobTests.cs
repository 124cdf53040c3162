using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;
using ControlPlane.Cli.Jobs;
using ControlPlane.Client.Events;
using ControlPlane.Controllers.Jobs;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Controllers.Jobs;

/// <summary>A Job that can never run must fail instead of waiting.</summary>
public sealed class StuckJobTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly TestApi _api;

    public StuckJobTests() => _api = new TestApi(_time);

    private Job Stored => _api.Find<Job>("ns", "j")!;

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    public async Task A_gang_whose_client_is_killed_after_any_write_fails_and_can_be_retried(int writeCount)
    {
        var client = new FaultInjectingClient(_api);
        client.AfterWrite = _ => client.IsUnavailable = client.AttemptedWrites.Count == writeCount;
        await Assert.ThrowsAsync<IOException>(() => new JobStore(client, "ns").SubmitAsync(Gang(), default));

        await ReconcileAsync(after: TimeSpan.FromSeconds(90));
        Assert.False(Stored.IsFinished);
        await ReconcileAsync(after: TimeSpan.FromSeconds(30));

        var store = new JobStore(_api, "ns");
        var job = await store.GetAsync("j", default);
        Assert.Contains("controlplane job retry j", TaskNotes.FailureWithoutTaskOf(job));
        Assert.Empty(_api.All<Pod>());
        var document = _api.Find(new(Job.Resource, "ns", "j"))!.ToDocument();
        await store.SubmitAsync(JobManifest.RetryOf(job, document, job.Unfinished, new(), []), default);
        await ReconcileAsync();
        Assert.Equal(2, _api.All<Pod>().Count);
    }

    [Fact]
    public async Task A_submitted_gang_that_its_user_suspends_does_not_fail()
    {
        await new JobStore(_api, "ns").SubmitAsync(Gang(), default);
        _api.Patch(new(Job.Resource, "ns", "j"), Given.Parse("{'spec':{'suspend':true}}"));
        await ReconcileAsync(after: TimeSpan.FromHours(1));
        Assert.False(Stored.IsFinished);
    }

    [Theory]
    [InlineData(3, true)]
    [InlineData(2, false)]
    public async Task A_whole_gang_fails_once_too_few_indexes_are_left(int minCount, bool fails)
    {
        await StartGangAsync(minCount);
        End(_api.All<Pod>()[0], PodPhase.Failed);
        await ReconcileAsync();

        var failure = Stored.Status.Conditions.Find(JobOutcome.FailureTarget);
        Assert.Equal(fails, failure?.Message?.Contains("cannot start again with fewer than 3 pods") == true);
    }

    [Fact]
    public async Task A_pending_member_records_a_success_that_came_after_its_creation()
    {
        await StartGangAsync(minCount: 3);
        End(_api.All<Pod>()[0], PodPhase.Succeeded);
        await ReconcileAsync();
        await ReconcileAsync();

        var counts = _api.All<Pod>().Select(pod => JobMarkers.NumberIn(pod.Metadata, JobMarkers.SucceededMembers));
        Assert.Equal(1, Assert.Single(counts.OfType<int>()));
    }

    private static JsonObject Gang() => JobManifest.Of(new JobRequest("/", ["true"]) { Nodes = 2 }, "j", new("i"));

    private Task StartGangAsync(int minCount)
    {
        _api.Create(PodGroup.Resource, Given.Parse($$"""
            {'metadata':{'name':'g'},
              'spec':{'schedulingPolicy':{'gang':{'minCount':{{minCount}} } },'disruptionMode':{'all':{} } } }
            """));
        _api.Create(Job.Resource, Given.Parse($$"""
            {'metadata':{'name':'j'},'spec':{'completionMode':'Indexed','completions':3,'parallelism':3,
              'backoffLimitPerIndex':0,'template':{'spec':{'restartPolicy':'Never',
                'schedulingGroup':{'podGroupName':'g'},'containers':[{'name':'c','image':'i'}]} } } }
            """));
        return ReconcileAsync();
    }

    private void End(Pod pod, string phase) =>
        _api.Patch(new(Pod.Resource, "ns", pod.Metadata.Name), Given.Parse($"{{'status':{{'phase':'{phase}'}}}}"));

    private async Task ReconcileAsync(TimeSpan after = default)
    {
        _time.Advance(after);
        var executor = new PlanExecutor(_api, new EventRecorder(_api, _time, NullLogger.Instance), "job-controller");
        foreach (var job in _api.All<Job>())
        {
            var plan = new JobReconciler().Reconcile(job, new ApiWorld(_api, _time.GetUtcNow()));
            await executor.ExecuteAsync(plan, default);
        }
    }
}
