using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Client.Yaml;
using ControlPlane.Controllers.CronJobs;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Workflows;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Controllers.Workflows;

public sealed partial class WorkflowTests
{
    private const string JobSpec = "{template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}}";

    private const string Graph = "steps: [{name: clean, after: [alarm], when: AllEnded, JOB}, {name: a, JOB},"
        + " {name: b, after: [a], JOB}, {name: c, after: [a], JOB}, {name: d, after: [b], JOB},"
        + " {name: alarm, after: [c, d], when: AnyFailed, JOB}, {name: page, after: [alarm], JOB}]";

    private static readonly DateTimeOffset Start = new(2026, 1, 1, 0, 0, 10, TimeSpan.Zero);
    private static readonly ResourceKey RunKey = new(WorkflowRun.Resource, "ns", "r");

    private readonly FakeTimeProvider _time = new(Start);
    private readonly TestApi _api;
    private readonly List<string> _started = [];

    // The leader is killed before this write, so the rest of that plan is lost.
    private int _writesUntilKill = -1;

    public WorkflowTests() => _api = new(_time);

    private WorkflowRun Run => Assert.Single(_api.All<WorkflowRun>());

    [Fact]
    public async Task A_failure_skips_later_steps_and_a_retry_repeats_only_those()
    {
        Create(WorkflowRun.Resource, Graph);
        await FinishJobsAsync(failing: "r-b-1");
        Assert.Equal(["r-a-1", "r-b-1", "r-c-1", "r-alarm-1", "r-clean-1", "r-page-1"], _started);
        Assert.Equal(("Failed", "step b failed: done"), (Run.Status.Phase, Run.Status.Message));
        Assert.Contains(Run.Status.Steps, step => step is { Name: "d", Phase: "Skipped", Message: "step b failed" });

        _started.Clear();
        _api.Patch(RunKey, Parse("spec: {attempt: 2}"));
        await FinishJobsAsync();
        Assert.Equal(["r-b-2", "r-d-2", "r-clean-2"], _started);
        Assert.Equal(("Succeeded", null), (Run.Status.Phase, Run.Status.Message));
        Assert.Throws<ApiException>(() => _api.Patch(RunKey, Parse("spec: {attempt: 3}")));
    }

    [Fact]
    public async Task Each_step_runs_once_whichever_write_the_leader_is_killed_before()
    {
        for (var write = 0; ; write++)
        {
            var cluster = new WorkflowTests { _writesUntilKill = write };
            cluster.Create(Workflow.Resource, $"schedule: R1//P1D, successfulRunsHistoryLimit: 0, {Graph}");
            await cluster.FinishJobsAsync();
            Assert.Equal(["a", "b", "c", "d", "clean"], cluster._started.Select(name => name.Split('-')[2]));
            Assert.Empty(cluster._api.All<WorkflowRun>());
            Assert.Empty(cluster._api.All<Job>());
            if (cluster._writesUntilKill >= 0) return;
        }
    }

    [Fact]
    public async Task A_deleted_job_fails_its_step_and_a_deleted_run_releases_its_jobs()
    {
        var name = new string('x', 62);
        Create(WorkflowRun.Resource, $"steps: [{{name: {name}a, JOB}}, {{name: {name}b, JOB}}]");
        await ConvergeAsync();
        _api.Delete(new(Job.Resource, "ns", _started[0]), new(DeletePropagation.Background));
        await ConvergeAsync();
        Assert.Equal(["JobDeleted", "Running"], Run.Status.Steps.Select(step => step.Reason ?? step.Phase));
        _api.Delete(RunKey);
        await ConvergeAsync();
        Assert.Empty(Assert.Single(_api.All<Job>()).Metadata.Finalizers ?? []);
    }

    [Theory]
    [InlineData("concurrencyPolicy: Allow", "0 20 40")]
    [InlineData("concurrencyPolicy: Forbid", "0")]
    [InlineData("concurrencyPolicy: Replace", "40")]
    [InlineData("startingDeadlineSeconds: 1", "0 20")]
    [InlineData("suspend: true", "")]
    public async Task The_options_of_a_schedule_select_the_runs(string option, string seconds)
    {
        Create(Workflow.Resource, $"schedule: R3//PT20S, {option}, {Graph}");
        for (var round = 0; round < 5; round++, _time.Advance(TimeSpan.FromSeconds(21))) await ConvergeAsync();
        Assert.Equal(seconds,
            string.Join(' ', _api.All<WorkflowRun>().Select(run => (run.Spec.ScheduledTime - Start)?.TotalSeconds)));
    }

    [Theory]
    [InlineData(0, 1440, 2)]
    [InlineData(1439, 1440, 2)]
    [InlineData(0, 3, 1)]
    public async Task Schedules_resume_after_a_wrong_clock_but_wait_out_skew(int created, int ahead, int runCount)
    {
        _time.AdjustTime(Start.AddMinutes(created));
        Create(Workflow.Resource, $"schedule: '* * * * *', {Graph}");
        Create(CronJob.Resource, $"schedule: '* * * * *', jobTemplate: {{spec: {JobSpec}}}");
        foreach (var minute in (int[])[ahead, 1, 2])
        {
            _time.AdjustTime(Start.AddMinutes(minute));
            await ConvergeAsync();
        }

        Assert.Equal(runCount, _api.All<WorkflowRun>().Count);
        Assert.Equal(runCount, _api.All<Job>().Count(job => job.Metadata.ControllerRef?.Kind == "CronJob"));
    }

    [Theory]
    [InlineData("steps: []", "spec.steps: Required")]
    [InlineData("steps: [{name: a}]", "spec.steps[0].job: Required")]
    [InlineData("steps: [{name: a, job: {template: {spec: {containers: [{name: C}]}}}}]", "containers[0].name")]
    [InlineData("steps: [{name: a, JOB}, {name: a, JOB}]", "Duplicate")]
    [InlineData("steps: [{name: a, after: [b], JOB}]", "\"b\": there is no such step")]
    [InlineData("steps: [{name: a, when: Never, JOB}]", "AllEnded")]
    [InlineData("steps: [{name: a, when: AnyFailed, JOB}]", "after: Required")]
    [InlineData("steps: [{name: a, after: [a], JOB}]", "(a after a)")]
    [InlineData("steps: [{name: a, after: [b], JOB}, {name: b, after: [c], JOB}, {name: c, after: [b], JOB}]",
        "(b after c after b)")]
    [InlineData("schedule: R//PT0S", "\"PT0S\" is not a positive duration")]
    [InlineData("schedule: R/2026-02-30T00:00:00Z/P1D", "the start")]
    [InlineData("schedule: Rx//P1D", "\"Rx\" is not a count")]
    public void An_invalid_workflow_is_rejected_with_the_cause(string spec, string cause) =>
        Assert.Contains(cause, Assert.Throws<ApiException>(() => Create(Workflow.Resource, spec)).Message);

    [Theory]
    [InlineData("R/2000-01-01T00:30:00.250Z/PT2H", null, "01-01T00:30:00Z, 01-01T02:30:00Z, 01-01T04:30:00Z")]
    [InlineData("R/2026-01-31T00:00+01:00/P1M", null, "01-30T23:00:00Z, 02-27T23:00:00Z, 03-30T23:00:00Z")]
    [InlineData("R2/2026-03-28T11:00:00Z/P1D", "Europe/Berlin", "03-28T12:00:00+01:00, 03-29T12:00:00+02:00")]
    [InlineData("R2/2026-03-28T12:00:00/PT24H", "Europe/Berlin", "03-28T12:00:00+01:00, 03-29T13:00:00+02:00")]
    [InlineData("R2/20260201T000000Z/2026-02-03", null, "02-01T00:00:00Z, 02-03T00:00:00Z")]
    [InlineData("R2/P1W", null, "01-08T00:00:10Z")]
    [InlineData("R5/2020-01-01/P1Y", null, "")]
    [InlineData("R//P999999999Y999999999WT999999999H", "Europe/Berlin", "")]
    public void A_repeating_interval_counts_from_its_start(string schedule, string? zone, string expected)
    {
        var workflow = Create(Workflow.Resource, $"schedule: '{schedule}', timeZone: {zone ?? "null"}, {Graph}");
        Assert.Equal(expected, workflow.As<Workflow>().CreateClock()!.Preview(Start).Replace("2026-", ""));
    }

    private static JsonObject Parse(string yaml) => YamlDocuments.Read(yaml, "test")[0].Root.AsObject();

    private ResourceObject Create(ResourceDescriptor kind, string spec) =>
        _api.Create(kind, Parse($"metadata: {{name: r}}\nspec: {{{spec.Replace("JOB", $"job: {JobSpec}")}}}"));

    // Each Job finishes and is deleted before the reconcilers see it, as with a TTL of zero during an election.
    private Task FinishJobsAsync(string failing = "") => ConvergeAsync(job => Finish(job, failing));

    private void Finish(ResourceObject job, string failing)
    {
        var type = job.Name == failing ? "Failed" : "Complete";
        _api.Patch(job.Key, Parse($"status: {{conditions: [{{type: {type}, status: 'True', message: done}}]}}"),
            "status");
        _api.Delete(job.Key, new(DeletePropagation.Background));
    }

    private async Task ConvergeAsync(Action<ResourceObject>? onStarted = null)
    {
        for (var before = (-1L, 0); before != (_api.Revision, _writesUntilKill);)
        {
            before = (_api.Revision, _writesUntilKill);
            Assert.InRange(_writesUntilKill, -200, 200);
            await ReconcileAsync(new CronJobReconciler());
            await ReconcileAsync(new WorkflowReconciler());
            await ReconcileAsync(new WorkflowRunReconciler());
            foreach (var change in _api.DrainChanges())
            {
                if (change.Type != WatchEventType.Added || change.Object!.Resource.Kind != Job.Resource.Kind) continue;
                _started.Add(change.Object.Name);
                onStarted?.Invoke(change.Object);
            }

            await ReconcileAsync(new StepRelease());
            await ReconcileAsync(new OutputRelease());
        }
    }

    private async Task ReconcileAsync<T>(IReconciler<T> reconciler) where T : class, IResource<T>
    {
        var executor = new PlanExecutor(_api, new(_api, _time, NullLogger.Instance), "test");
        foreach (var item in _api.All<T>())
        {
            var writes = reconciler.Reconcile(item, new ApiWorld(_api, _time.GetUtcNow())).Steps
                .Where(step => step is not PlanStep.Event);
            foreach (var write in writes.TakeWhile(_ => _writesUntilKill-- != 0))
            {
                Assert.IsType<PlanOutcome.Succeeded>(
                    await executor.ExecuteAsync(new Plan().Add(write), TestContext.Current.CancellationToken));
            }
        }
    }
}
