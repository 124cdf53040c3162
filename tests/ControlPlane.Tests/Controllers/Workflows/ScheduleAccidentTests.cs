using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Clients;
using ControlPlane.Backups.Holds;
using ControlPlane.Client.Yaml;
using ControlPlane.Controllers.CronJobs;
using ControlPlane.Controllers.Jobs;
using ControlPlane.Controllers.Pods;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Workflows;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Controllers.Workflows;

/// <summary>Every run ends and every slot runs once, despite lost nodes, rejected writes, edits and restores.</summary>
public sealed class ScheduleAccidentTests
{
    private const string Template = "template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}";
    private const string Daily = "schedule: '0 2 * * *'", OneStep = "steps: [{name: a, job: {POD}}]";
    private const string CronSpec = "jobTemplate: {spec: {POD}}";
    private const string AllMissed = "annotations: {controlplane.dev/missed-runs: All}";

    private static readonly ResourceKey RunKey = new(WorkflowRun.Resource, "ns", "r");

    private readonly FakeTimeProvider _time = new(new DateTimeOffset(2026, 1, 1, 0, 0, 10, TimeSpan.Zero));
    private readonly Dictionary<string, Dictionary<string, string>> _rejections = [];
    private readonly TestApi _api;

    public ScheduleAccidentTests() => _api = new(_time);

    private WorkflowRun Run => Assert.Single(_api.All<WorkflowRun>());

    private IEnumerable<string> JobNames => _api.All<Job>().Select(job => job.Metadata.Name);

    private IEnumerable<int> RunDays => _api.All<WorkflowRun>().Select(run => run.Spec.ScheduledTime!.Value.Day);

    [Fact]
    public async Task A_run_continues_once_the_replacement_of_a_lost_pod_has_succeeded()
    {
        await LoseNodeAsync("", "{name: b, after: [a], job: {POD}}");
        await SucceedAsync();
        Assert.False(_api.Find<Job>("ns", "r-a-1")!.IsFinished);
        await SucceedAsync();
        Assert.Equal("Succeeded", Run.Status.Phase);
    }

    [Fact]
    public async Task A_deadline_starts_the_handler_although_a_pod_is_lost()
    {
        await LoseNodeAsync("activeDeadlineSeconds: 60,", "{name: alarm, after: [a], when: AnyFailed, job: {POD}}");
        await AfterAsync(TimeSpan.FromSeconds(60));
        Assert.Equal("DeadlineExceeded", Run.Status.Steps[0].Reason);
        Assert.Contains("r-alarm-1", JobNames);
    }

    [Fact]
    public async Task A_step_that_forbids_overlap_names_its_lost_node_and_waits_until_it_is_stopped()
    {
        await LoseNodeAsync(
            "podReplacementPolicy: Failed, activeDeadlineSeconds: 60,",
            "{name: b, after: [a], when: AllEnded, job: {POD}}");
        await AfterAsync(TimeSpan.FromHours(1));
        Assert.Equal(["r-a-1"], JobNames);
        Assert.Matches("^step a waits: pod r-a-1-.* node n1.*taint node n1 .*out-of-service", Run.Status.Message);

        _api.Patch(RunKey, Parse("spec: {stoppedAttempt: 1}"));
        await ConvergeAsync();
        Assert.Equal(("Failed", "Stopped"), (Run.Status.Phase, Run.Status.Steps[0].Reason));
    }

    [Fact]
    public async Task A_step_names_the_pod_that_is_not_scheduled()
    {
        Create(WorkflowRun.Resource, OneStep);
        await ConvergeAsync();
        Assert.Null(Run.Status.Message);
        await AfterAsync(TimeSpan.FromMinutes(1));
        Assert.Matches("pod r-a-1-.* is not scheduled", Run.Status.Message);
    }

    [Fact]
    public async Task A_deleted_pending_pod_is_replaced_although_only_failed_pods_are()
    {
        Create(Job.Resource, "podReplacementPolicy: Failed, POD");
        await ConvergeAsync();
        var first = Assert.Single(_api.All(Pod.Resource));
        _api.Delete(first.Key);
        await ConvergeAsync();
        await AfterAsync(TimeSpan.FromMinutes(1));
        Assert.NotEqual(first.Uid, Assert.Single(_api.All(Pod.Resource)).Uid);
    }

    [Theory]
    [InlineData("", 600)]
    [InlineData("activeDeadlineSeconds: 60,", 60)]
    public async Task A_rejected_step_blocks_no_other_and_fails_in_time_across_an_election(string field, int seconds)
    {
        Deny("create", "r-bad-");
        Create(WorkflowRun.Resource, $"steps: [{{name: bad, job: {{{field} POD}}}}, {{name: good, job: {{POD}}}},"
            + " {name: alarm, after: [bad], when: AnyFailed, job: {POD}}]");
        await ConvergeAsync();
        Assert.Equal(["r-good-1"], JobNames);
        Assert.Equal("step bad cannot start: jobs.batch \"r-bad-1\" is forbidden: denied", Run.Status.Message);

        _rejections.Clear();
        await AfterAsync(TimeSpan.FromSeconds(seconds - 1));
        Assert.Equal("Pending", Run.Status.Steps[0].Phase);
        await AfterAsync(TimeSpan.FromSeconds(1));
        Assert.True(Run.Status.Steps[0] is { Phase: "Failed", Reason: "JobRejected", Job: null, StartTime: null });
        Assert.Equal(["r-alarm-1", "r-good-1"], JobNames);
    }

    [Fact]
    public async Task A_step_starts_once_its_Job_is_allowed()
    {
        Deny("create", "r-a-");
        Create(WorkflowRun.Resource, OneStep);
        await ConvergeAsync();
        Deny("create", "none");
        await AfterAsync(TimeSpan.FromMinutes(5));
        Assert.True(Run.Status.Steps[0] is { Phase: "Running", Reason: null, Message: null });
        Assert.Equal(_time.GetUtcNow(), Run.Status.Steps[0].StartTime);
    }

    [Fact]
    public async Task History_that_cannot_be_deleted_stops_no_schedule()
    {
        Deny("delete", "r-");
        Create(CronJob.Resource, $"{Daily}, successfulJobsHistoryLimit: 0, {CronSpec}");
        Create(Workflow.Resource, $"{Daily}, successfulRunsHistoryLimit: 0, {OneStep}");
        for (var day = 0; day < 3; day++)
        {
            await AfterAsync(TimeSpan.FromDays(1));
            await SucceedAsync();
        }

        Assert.Equal([1, 2, 3], RunDays);
        Assert.Equal(3, _api.All<Job>().Count(job => job.Metadata.ControllerRef!.Kind == "CronJob"));
        Assert.Empty(Assert.Single(_api.All<CronJob>()).Status.Active);
    }

    [Fact]
    public async Task A_slot_does_not_repeat_while_the_status_of_its_CronJob_is_rejected()
    {
        Create(CronJob.Resource, $"{Daily}, successfulJobsHistoryLimit: 0, {CronSpec}");
        _api.Reject = (_, key) =>
            key.Resource == CronJob.Resource ? ApiErrors.Forbidden(key.Resource, "r", "no") : null;
        await AfterAsync(TimeSpan.FromDays(1));
        await SucceedAsync();
        Assert.True(Assert.Single(_api.All<Job>()).IsComplete);
        Deny("create", "none");
        await ConvergeAsync();
        Assert.Empty(JobNames);
    }

    [Fact]
    public async Task A_CronJob_that_is_suspended_before_its_status_is_written_records_the_slot()
    {
        var cronJob = Create(CronJob.Resource, $"{Daily}, successfulJobsHistoryLimit: 0, {CronSpec}");
        _api.Reject = (_, key) =>
            key.Resource == CronJob.Resource ? ApiErrors.Forbidden(key.Resource, "r", "no") : null;
        await AfterAsync(TimeSpan.FromDays(1));
        await SucceedAsync();
        Deny("create", "none");
        _api.Patch(cronJob.Key, Parse("spec: {suspend: true}"));
        await ConvergeAsync();

        var status = Assert.Single(_api.All<CronJob>()).Status;
        Assert.Equal(new DateTimeOffset(2026, 1, 1, 2, 0, 0, TimeSpan.Zero), status.LastScheduleTime);
        Assert.Empty(JobNames);
    }

    [Theory]
    [InlineData("labels: {}", "1 3")]
    [InlineData(AllMissed, "1 2 3")]
    public async Task A_run_that_was_waiting_starts_after_two_changes_of_the_schedule(string metadata, string days)
    {
        var workflow = Create(Workflow.Resource, $"{Daily}, concurrencyPolicy: Forbid, {OneStep}", metadata);
        await AfterAsync(TimeSpan.FromHours(12));
        await AfterAsync(TimeSpan.FromDays(2));
        _api.Patch(workflow.Key, Parse("spec: {schedule: '0 4 * * *'}"));
        _api.Patch(workflow.Key, Parse("spec: {timeZone: Europe/Berlin}"));
        for (var run = 0; run < 4; run++) await SucceedAsync();

        Assert.Equal(days, string.Join(' ', RunDays));
        Assert.All(_api.All<WorkflowRun>(), run => Assert.Equal(2, run.Spec.ScheduledTime!.Value.Hour));
    }

    [Theory]
    [InlineData(1, "Running", false)]
    [InlineData(1, "Pending", false)]
    [InlineData(0, "Running", true)]
    public async Task Evictions_fail_only_a_Job_that_must_not_run_twice(int backoffLimit, string phase, bool fails)
    {
        Create(Job.Resource, $"parallelism: 3, backoffLimit: {backoffLimit}, POD");
        await ConvergeAsync();
        var warnings = new List<string>();
        var client = ((InProcessClient)_api.For(Caller.Server)).WarningTo(warnings);
        foreach (var pod in _api.All(Pod.Resource))
        {
            _api.Patch(pod.Key, Parse($"spec: {{nodeName: n1}}\nstatus: {{phase: {phase}}}"));
            await client.EvictAsync(pod.Key, pod.Uid, TestContext.Current.CancellationToken);
            _api.Patch(pod.Key, Parse("status: {phase: Failed}"));
        }

        await ConvergeAsync();
        var job = Assert.Single(_api.All<Job>());
        Assert.Equal(fails, job.IsFailed);
        Assert.Equal(fails ? 0 : 3, _api.All<Pod>().Count(pod => pod.IsAlive));
        Assert.Equal(fails, warnings.Exists(warning => warning.Contains("fails job r")));
    }

    [Theory]
    [InlineData("labels: {}")]
    [InlineData(AllMissed)]
    public async Task A_changed_schedule_has_missed_no_slot_of_the_past(string metadata)
    {
        var cronJob = Create(CronJob.Resource, $"schedule: '0 0 28 * *', {CronSpec}", metadata);
        var workflow = Create(Workflow.Resource, OneStep, metadata);
        await AfterAsync(TimeSpan.FromDays(7));
        foreach (var key in (ResourceKey[])[cronJob.Key, workflow.Key])
        {
            _api.Patch(key, Parse($"spec: {{{Daily}}}"));
            _api.Patch(key, Parse($"metadata: {{annotations: {{{ScheduleChange.Annotation}: null}}}}"));
        }

        await ConvergeAsync();
        Assert.Empty(JobNames);
        await AfterAsync(TimeSpan.FromDays(1));
        await AfterAsync(TimeSpan.FromDays(1));
        Assert.Equal([8, 9], RunDays);
        Assert.Equal(4, JobNames.Count());
    }

    [Theory]
    [InlineData("labels: {}", "")]
    [InlineData(AllMissed, "1 3")]
    public async Task A_backfilled_slot_does_not_run_again_after_its_run_is_deleted(string metadata, string days)
    {
        var created = Create(Workflow.Resource, $"{Daily}, suspend: true, {OneStep}", metadata);
        var workflow = created.As<Workflow>();
        await AfterAsync(TimeSpan.FromDays(4));
        foreach (var day in (string[])["2026-01-02", "2026-01-04"])
        {
            var slot = Assert.Single(SlotRange.Of(workflow, day, day).Find(_time.GetUtcNow())!);
            var run = _api.Create(WorkflowRun.Resource, workflow.ToRunDocument(workflow.RunNameFor(slot), slot));
            await ConvergeAsync();
            _api.Delete(run.Key);
        }

        _api.Patch(created.Key, Parse("spec: {suspend: false}"));
        await ConvergeAsync();
        Assert.Equal(days, string.Join(' ', RunDays));
        Assert.Null(_api.Find<Workflow>("ns", "r")!.Metadata.Annotations?.GetValueOrDefault(StartedSlots.Annotation));
    }

    [Fact]
    public void A_backfill_starts_a_day_at_the_first_of_two_midnights()
    {
        var workflow = Create(Workflow.Resource, $"schedule: '0 0 * * *', timeZone: America/Havana, {OneStep}")
            .As<Workflow>();
        Assert.Equal([new DateTimeOffset(2026, 11, 1, 4, 0, 0, TimeSpan.Zero)],
            SlotRange.Of(workflow, "2026-11-01", "2026-11-01").Find(_time.GetUtcNow().AddYears(1))!);
    }

    [Fact]
    public async Task A_hold_delays_slots_and_steps_until_it_is_deleted()
    {
        _api.Create(Namespace.Resource, Parse("metadata: {name: kube-system}"));
        _api.Create(ConfigMap.Resource, Parse($"metadata: {{name: {ScheduleHold.Key.Name}, namespace: kube-system}}"));
        Create(CronJob.Resource, $"{Daily}, {CronSpec}");
        Create(Workflow.Resource, $"{Daily}, {OneStep}");
        Create(WorkflowRun.Resource, OneStep);
        await AfterAsync(TimeSpan.FromDays(1));
        Assert.Empty(JobNames);
        Assert.Contains("delete configmap controlplane-schedule-hold", Run.Status.Message);
        _api.Delete(ScheduleHold.Key);
        await ConvergeAsync();
        Assert.Equal(3, JobNames.Count());
    }

    [Fact]
    public async Task After_a_restore_the_passed_slots_are_skipped_and_the_steps_of_earlier_runs_wait()
    {
        _api.Create(Namespace.Resource, Parse("metadata: {name: kube-system}"));
        _api.Create(ConfigMap.Resource, Parse($"metadata: {{name: {ScheduleHold.Key.Name}, namespace: kube-system}}"));
        Create(CronJob.Resource, $"{Daily}, {CronSpec}");
        Create(Workflow.Resource, $"{Daily}, {OneStep}");
        Create(WorkflowRun.Resource, OneStep);
        await AfterAsync(TimeSpan.FromDays(2));

        var resumption = new Resumption(_api, TestContext.Current.CancellationToken);
        Assert.Equal(2, (await resumption.FindPassedSlotsAsync(_time.GetUtcNow())).Count);
        await resumption.RunAsync(keepsSchedules: false);
        await ConvergeAsync();
        Assert.True(Assert.Single(_api.All<Job>()).Spec.Suspend);
        Assert.Single(await resumption.FindSuspendedJobsAsync());

        await AfterAsync(TimeSpan.FromDays(1));
        Assert.Equal(2, _api.All<Job>().Count(job => job.Spec.Suspend != true));
    }

    [Theory]
    [InlineData("Forbid")]
    [InlineData("Replace")]
    public async Task The_concurrency_policy_ignores_a_manual_Job(string policy)
    {
        var cronJob = Create(CronJob.Resource, $"{Daily}, concurrencyPolicy: {policy}, {CronSpec}");
        Create(Job.Resource, "POD", "annotations: {cronjob.kubernetes.io/instantiate: manual}, ownerReferences: "
            + $"[{{apiVersion: batch/v1, kind: CronJob, name: r, uid: {cronJob.Uid}, controller: true}}]");
        await AfterAsync(TimeSpan.FromDays(1));
        Assert.Equal(2, _api.All<Job>().Count(job => !job.Metadata.IsBeingDeleted));
    }

    [Fact]
    public async Task An_indexed_Job_may_have_no_dot_in_its_name_but_the_run_of_an_indexed_step_may()
    {
        const string Indexed = "completionMode: Indexed, completions: 1, POD";
        Assert.Contains("dots", Assert.Throws<ApiException>(() => Create(Job.Resource, Indexed, name: "a.b")).Message);
        Create(WorkflowRun.Resource, $"steps: [{{name: a, job: {{{Indexed}}}}}]", name: "etl.v2");
        await ConvergeAsync();
        await SucceedAsync();
        Assert.Equal("Succeeded", Run.Status.Phase);
    }

    [Theory]
    [InlineData(1, 500, null)]
    [InlineData(1000, 0, "JobTooLarge")]
    public void Planning_a_wide_fan_out_builds_none_of_its_Jobs(int valueLength, int createCount, string? reason)
    {
        var inputs = string.Join(", ", Enumerable.Range(0, 60).Select(index => $"{{name: I{index}, parameter: t}}"));
        var containers = string.Join(", ", Enumerable.Range(0, 90).Select(index => $"{{name: c{index}, image: i}}"));
        Create(WorkflowRun.Resource, $"parameters: {{t: {new string('x', valueLength)}}}, steps: ["
            + "{name: a, outputs: [o], job: {POD}}, {name: b, after: [a], forEach: {step: a, output: o, parallelism:"
            + $" 500}}, inputs: [{inputs}], job: {{template: {{spec: {{containers: [{containers}]}}}}}}}}]");
        var items = Enumerable.Range(0, 500).Select(index => $"{{name: b, index: {index}, job: j{index}}}");
        _api.Patch(RunKey, Parse("status: {attempt: 1, steps: [{name: a, phase: Succeeded, outputs: {o: "
            + $"'[{string.Join(',', new int[500])}]'}}}}, {{name: b, phase: Running}}], "
            + $"items: [{string.Join(", ", items)}]}}"));
        var run = Run;

        var before = GC.GetAllocatedBytesForCurrentThread();
        var plan = new WorkflowRunReconciler().Reconcile(run, new ApiWorld(_api, _time.GetUtcNow()));

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 100 << 20);
        Assert.Equal(createCount, plan.Steps.OfType<PlanStep.Create>().Count());
        Assert.Equal(reason, (string?)plan.Steps.OfType<PlanStep.Patch>().Single()
            .Body["status"]!["items"]?[0]!["reason"]);
    }

    private static JsonObject Parse(string yaml) => YamlDocuments.Read(yaml, "test")[0].Root.AsObject();

    private ResourceObject Create(
        ResourceDescriptor kind, string spec, string metadata = "labels: {}", string name = "r") =>
        _api.Create(kind, Parse($"metadata: {{name: {name}, {metadata}}}\nspec: {{{spec.Replace("POD", Template)}}}"));

    private void Deny(string denied, string prefix) => _api.Reject = (verb, key) =>
        verb == denied && key.Name.StartsWith(prefix, StringComparison.Ordinal)
            ? ApiErrors.Forbidden(key.Resource, key.Name, "denied") : null;

    // Starts step a, whose pod is then evicted from a node that never confirms it.
    private async Task LoseNodeAsync(string fields, string nextStep)
    {
        _api.Create(Node.Resource, Parse("metadata: {name: n1}"));
        Create(WorkflowRun.Resource, $"steps: [{{name: a, job: {{{fields} POD}}}}, {nextStep}]");
        await ConvergeAsync();
        var pod = Assert.Single(_api.All(Pod.Resource)).Key;
        _api.Patch(pod, Parse("spec: {nodeName: n1}\nstatus: {phase: Running, startTime: '2026-01-01T00:00:10Z'}"));
        _api.Delete(pod);
        await ConvergeAsync();
    }

    private Task SucceedAsync()
    {
        foreach (var pod in _api.All(Pod.Resource).Where(pod => pod.As<Pod>().IsAlive))
        {
            _api.Patch(pod.Key, Parse("status: {phase: Succeeded}"));
        }

        return ConvergeAsync();
    }

    private Task AfterAsync(TimeSpan time)
    {
        _time.Advance(time);
        return ConvergeAsync();
    }

    // A round that only learns of a rejection writes nothing, so this ends after two quiet ones.
    private async Task ConvergeAsync()
    {
        for (int round = 0, quietCount = 0; quietCount < 2; round++)
        {
            Assert.InRange(round, 0, 50);
            var before = _api.Revision;
            await ReconcileAsync(new CronJobReconciler());
            await ReconcileAsync(new WorkflowReconciler());
            await ReconcileAsync(new WorkflowRunReconciler());
            await ReconcileAsync(new JobReconciler());
            await ReconcileAsync(new StepRelease());
            await ExecuteAsync(PodGarbageCollector.Sweep(NewWorld([]), new(), TimeSpan.Zero, finishedPodsMax: 0));
            quietCount = before == _api.Revision ? quietCount + 1 : 0;
        }
    }

    private async Task ReconcileAsync<T>(IReconciler<T> reconciler) where T : class, IResource<T>
    {
        foreach (var item in _api.All<T>())
        {
            var key = $"{reconciler} {item.Metadata.Uid}";
            var outcome = await ExecuteAsync(reconciler.Reconcile(item, NewWorld(_rejections.GetValueOrDefault(key))));
            _rejections[key] = outcome.RejectedGroups.ToDictionary(one => one.Key, one => one.Value.Status.Message);
        }
    }

    private RejectingWorld NewWorld(Dictionary<string, string>? rejections) =>
        new(new ApiWorld(_api, _time.GetUtcNow()), rejections);

    private Task<PlanOutcome> ExecuteAsync(Plan plan) =>
        new PlanExecutor(_api, new(_api, _time, NullLogger.Instance), "test")
            .ExecuteAsync(plan, TestContext.Current.CancellationToken);

    private sealed class RejectingWorld(World inner, Dictionary<string, string>? rejections) : World
    {
        public override DateTimeOffset Now => inner.Now;

        public override string? RejectionOf(string group) => rejections?.GetValueOrDefault(group);

        public override T? Get<T>(string? @namespace, string name) where T : class => inner.Get<T>(@namespace, name);

        public override IEnumerable<T> All<T>(string? @namespace = null) => inner.All<T>(@namespace);

        public override IEnumerable<T> OwnedBy<T>(IResource owner) => inner.OwnedBy<T>(owner);

        public override IEnumerable<Pod> PodsOnNode(string nodeName) => inner.PodsOnNode(nodeName);
    }
}
