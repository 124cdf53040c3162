using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Agent.Runtimes.Processes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Controllers.Jobs;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Controllers.Workflows;

public sealed partial class WorkflowTests
{
    private const string Pipeline = "steps: [{name: list, outputs: [v], JOB},"
        + " {name: each, after: [list], forEach: {step: list, output: v, parallelism: 2}, outputs: [v], JOB},"
        + " {name: merge, after: [each], inputs: [{name: ALL, step: each, output: v}], JOB}]";

    private string? _merged;

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task Items_run_once_and_arrive_unchanged_whichever_write_the_leader_is_killed_before()
    {
        const string List = """["\"a\" 'é'","$(WORKFLOW_ITEM_INDEX) $$","\n<b>\r\n"]""";
        for (var write = 0; ; write++)
        {
            var cluster = new WorkflowTests { _writesUntilKill = write };
            cluster.Create(WorkflowRun.Resource, Pipeline);
            await cluster.EchoItemsAsync($"v={List}");
            Assert.Equal(["r-list-1", "r-each-1-i0", "r-each-1-i1", "r-each-1-i2", "r-merge-1"], cluster._started);
            Assert.Equal(List, cluster._merged);
            Assert.Empty(cluster._api.All<Pod>());
            if (cluster._writesUntilKill >= 0) return;
        }
    }

    [Fact]
    public async Task Each_retry_repeats_only_the_failed_item()
    {
        Create(WorkflowRun.Resource, Pipeline);
        await EchoItemsAsync("\uFEFFv=[1,2,3]", failing: "r-each-1-i1");
        _started.Clear();
        foreach (var attempt in (int[])[2, 3])
        {
            _api.Patch(RunKey, Parse($"spec: {{attempt: {attempt}}}"));
            await EchoItemsAsync("", failing: "r-each-2-i1");
        }

        Assert.Equal(["r-each-2-i1", "r-each-3-i1", "r-merge-3"], _started);
        Assert.Equal("""["1","2","3"]""", _merged);
    }

    [Fact]
    public async Task A_stopped_run_starts_nothing_until_it_is_retried()
    {
        Create(WorkflowRun.Resource, Pipeline);
        _api.Patch(RunKey, Parse("spec: {stoppedAttempt: 1}"));
        await ConvergeAsync();
        Assert.Empty(_started);
        Assert.Throws<ApiException>(() => _api.Patch(RunKey, Parse("spec: {stoppedAttempt: null}")));
        _api.Patch(RunKey, Parse("spec: {attempt: 2}"));
        await EchoItemsAsync("v=[]");
        Assert.Equal(("Succeeded", "[]"), (Run.Status.Phase, _merged));
    }

    [Fact]
    public async Task A_stopped_Job_neither_replaces_nor_deletes_pods_while_one_is_slow_to_exit()
    {
        Create(WorkflowRun.Resource, "steps: [{name: a, job: {completionMode: Indexed, completions: 6, parallelism: 2,"
            + " backoffLimitPerIndex: 0, template: {spec: {containers: [{name: c, image: i}]}}}}]");
        await SyncAsync();
        var pods = _api.All<Pod>().Select(pod => new ResourceKey(Pod.Resource, "ns", pod.Metadata.Name)).ToList();
        Assert.Equal(2, pods.Count);
        pods.ForEach(pod =>
            _api.Patch(pod, Parse("status: {phase: Running, startTime: '2026-01-01T00:00:00Z'}"), "status"));
        _api.Patch(RunKey, Parse("spec: {stoppedAttempt: 1}"));
        foreach (var pod in pods)
        {
            await SyncAsync();
            Assert.Equal([1L, 1L], _api.All<Pod>().Select(one => one.Spec.ActiveDeadlineSeconds));
            _api.Patch(pod, Parse("status: {phase: Failed}"), "status");
        }

        await SyncAsync();
        Assert.Equal("Stopped", Run.Status.Steps[0].Reason);
        Assert.Equal([false, false], _api.All<Pod>().Select(pod => pod.Metadata.IsBeingDeleted));

        async Task SyncAsync()
        {
            for (var before = -1L; before != _api.Revision;)
            {
                before = _api.Revision;
                await ConvergeAsync();
                await ReconcileAsync(new JobReconciler());
            }
        }
    }

    [Fact]
    public async Task Outputs_need_neither_a_mount_point_on_the_host_nor_a_mount_namespace()
    {
        Create(WorkflowRun.Resource, Pipeline);
        await ConvergeAsync();
        var pod = new Pod { Spec = Assert.Single(_api.All<Job>()).Spec.Template.Spec };
        var container = pod.Spec.Containers[0];
        using var scratch = new Scratch();
        var directory = new PodDirectory(scratch.DirectoryPath, "uid");
        var stem = directory.PrepareRun(container.Name, 0);
        Assert.Empty(Sandbox.Of(directory, container, TerminationMessages.AddMount([], container, stem), []).OnHost);

        var environment = container.Env.ToDictionary(variable => variable.Name, variable => variable.Value!);
        TerminationMessages.Redirect(environment, container, stem);
        Assert.Equal(TerminationMessages.AddMount([], container, stem)[0].Source, environment["WORKFLOW_OUTPUTS"]);
    }

    [Theory]
    [InlineData("", 0, "InvalidOutputs", "lacks v")]
    [InlineData("v=1\nv=2", 0, "InvalidOutputs", "twice")]
    [InlineData("v=[1]\r\n", 0, "InvalidOutputs", "CRLF at line 1")]
    [InlineData("w=1", 0, "InvalidOutputs", "declare it")]
    [InlineData("v<<END\n1", 0, "InvalidOutputs", "open block")]
    [InlineData("v=1\n2", 0, "InvalidOutputs", "line 2")]
    [InlineData("v={}", 0, "InvalidList", "not a JSON array")]
    [InlineData("v=[\"\\ud800\"]", 0, "InvalidList", "not a JSON array")]
    [InlineData("v=[\"\\u0000\"]", 0, "InvalidList", "NUL")]
    [InlineData("v=[*]", 501, "TooManyItems", "limit of 500")]
    [InlineData("v=[*]", 1999, "OutputsTooLarge", "limit of 4000 bytes")]
    public async Task Bad_outputs_fail_a_step_with_the_cause(string file, int count, string reason, string message)
    {
        Create(WorkflowRun.Resource, Pipeline);
        await EchoItemsAsync(file.Replace("*", string.Join(',', new int[count])));
        Assert.Equal(reason, Assert.Single(Run.Status.Steps, step => step.Phase == "Failed").Reason);
        Assert.Contains(message, Run.Status.Message);
    }

    [Theory]
    [InlineData("inputs: [{name: X, parameter: q}], JOB", "unknown parameter")]
    [InlineData("inputs: [{name: X, step: a, output: v}], JOB", "list it in after")]
    [InlineData("inputs: [{name: X}], JOB", "step: Required")]
    [InlineData("inputs: [{name: X=, parameter: p}], JOB", "letters, digits")]
    [InlineData("after: [a], forEach: {step: a, output: w}, JOB", "unknown output")]
    [InlineData("after: [a], forEach: {step: a, output: v, parallelism: 0}, JOB", "parallelism")]
    [InlineData("inputs: [{name: X, parameter: p}],"
        + " job: {template: {spec: {containers: [{name: c, image: i, args: [$(X)]}]}}}", "manifest text")]
    public void A_bad_reference_is_rejected_on_write(string step, string cause) =>
        An_invalid_workflow_is_rejected_with_the_cause(
            $"parameters: {{p: x}}, steps: [{{name: a, outputs: [v], JOB}}, {{name: b, {step}}}]", cause);

    [Fact]
    public void A_backfill_has_the_past_slots_of_local_days()
    {
        var workflow =
            Create(Workflow.Resource, $"schedule: '0 0 * * *', timeZone: Asia/Tokyo, suspend: true, {Graph}");
        Assert.Equal(["2025-12-30T15:00:00Z", "2025-12-31T15:00:00Z"],
            SlotRange.Of(workflow.As<Workflow>(), "2025-12-31", "2026-02-01").Find(Start)!.Select(Timestamps.Format));
    }

    // Each item's output is the item. Jobs and pods are deleted before the reconcilers see them finish.
    private Task EchoItemsAsync(string listFile, string failing = "") => ConvergeAsync(created =>
    {
        var job = created.As<Job>();
        Assert.InRange(_api.All<Job>().Count(other => !other.IsFinished), 1, 2);
        var variables = new Dictionary<string, string>();
        foreach (var variable in job.Spec.Template.Spec.Containers[0].Env)
        {
            variables[variable.Name] = VariableExpansion.Expand(variable.Value ?? "", variables);
        }

        _merged = variables.GetValueOrDefault("ALL");
        var pod =
            _api.Create(Pod.Resource, job.Spec.Template.ToPodDocument("ns", created.Name, OwnerReference.To(job)));
        var exit = Parse("status: {phase: Succeeded, containerStatuses: [{name: c, state: {terminated: {}}}]}");
        exit.Items("status", "containerStatuses").First().Object("state", "terminated")!["message"] =
            variables.TryGetValue("WORKFLOW_ITEM", out var item) ? $"v<<END\n{item}\nEND\n" : listFile;
        _api.Patch(pod.Key, exit, "status");
        _api.Delete(pod.Key);
        Finish(created, failing);
    });
}
