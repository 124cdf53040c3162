using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Kinds.Workflows;

namespace ControlPlane.Tests.ApiServer.Writes;

/// <summary>What deploy tools expect of a write to one of our kinds.</summary>
public sealed class OwnKindWriteTests
{
    private const string Database = "engine: postgres, version: 17";

    [Fact]
    public async Task A_spec_is_stored_as_written_and_another_spelling_is_no_change()
    {
        await using var api = await TestPipeline.StartAsync();
        const string Spec = "spec: {weight: 1, borrowing: true, parent: '', limit: {cpu: 4, memory: 2048Mi}}";
        var queue = await api.CreateAsync(Queue.Resource, "q", Spec);
        AssertSpec(Spec, queue);

        AssertSpec(Spec, await api.PatchAsync(queue.Key, "metadata: {labels: {a: b}}"));
        AssertSpec(Spec, await api.PatchAsync(queue.Key, "status: {share: 1%}", subresource: "status"));
        var respelled = await api.PatchAsync(queue.Key, "spec: {limit: {cpu: '4', memory: 2Gi}}");
        AssertSpec(Spec.Replace("4, memory: 2048Mi", "'4', memory: 2Gi"), respelled);
        Assert.Equal(1, respelled.As<Queue>().Metadata.Generation);
        Assert.Equal(respelled.ResourceVersion, (await api.PatchAsync(queue.Key, "spec: {weight: 1}")).ResourceVersion);
    }

    [Fact]
    public async Task Steps_get_their_defaults_only_in_the_view_and_stay_immutable()
    {
        await using var api = await TestPipeline.StartAsync();
        var run = await api.CreateAsync(WorkflowRun.Resource, "r", RunOf("1"));
        AssertSpec(RunOf("1"), run);
        var step = run.As<WorkflowRun>().Spec.Steps[0];
        Assert.Equal("AllSucceeded", step.When);
        Assert.Contains("\"restartPolicy\":\"Never\"", $"{step.Job}");

        AssertSpec(RunOf("1000m"), await api.PatchAsync(run.Key, RunOf("1000m")));
        var error = await Assert.ThrowsAsync<ApiException>(() => api.PatchAsync(run.Key, RunOf("2")));
        Assert.Contains("immutable", error.Message);
    }

    [Fact]
    public async Task A_databases_number_draws_a_warning_and_its_controller_sees_one_spelling()
    {
        await using var api = await TestPipeline.StartAsync();
        var request = TestPipeline.Request();
        var server = await api.CreateAsync(
            DatabaseServer.Resource, "a-postgres", $"spec: {{{Database}, cpu: 0.01, size: 1024Mi}}", request);

        AssertSpec($"spec: {{{Database}, cpu: '0.01', size: 1024Mi}}", server);
        Assert.Matches("^spec.cpu: 0.01 is stored as a string.*quotes", Assert.Single(request.Warnings));
        Assert.Equal(("10m", "1Gi"), (server.As<DatabaseServer>().Spec.Cpu, server.As<DatabaseServer>().Spec.Size));
        Assert.Equal("Ready=False Pending", ConditionsOf(server));
    }

    [Fact]
    public async Task The_conditions_of_a_run_follow_its_phase_and_its_retry()
    {
        await using var api = await TestPipeline.StartAsync();
        var run = await api.CreateAsync(WorkflowRun.Resource, "r", RunOf("1"));
        Assert.Equal("Ready=False Pending", ConditionsOf(run));

        var failed = await SetStatusAsync(api, run, "attempt: 1, phase: Failed");
        Assert.Equal("Ready=False Failed, Stalled=True Failed", ConditionsOf(failed));
        Assert.Equal(failed.ResourceVersion, (await SetStatusAsync(api, run, "conditions: null")).ResourceVersion);
        Assert.Equal("Ready=False Pending", ConditionsOf(await api.PatchAsync(run.Key, "spec: {attempt: 2}")));
        var succeeded = await SetStatusAsync(api, run, "attempt: 2, phase: Succeeded");
        Assert.Equal("Ready=True Succeeded", ConditionsOf(succeeded));
    }

    [Fact]
    public async Task A_queue_may_precede_its_parent_but_not_close_a_cycle()
    {
        await using var api = await TestPipeline.StartAsync();
        var request = TestPipeline.Request();
        var queue = await api.CreateAsync(Queue.Resource, "a", "spec: {parent: b}", request);

        Assert.Equal("Ready=False Pending", ConditionsOf(queue));
        Assert.StartsWith("spec.parent: there is no queue \"b\"", Assert.Single(request.Warnings));
        var cycle = await Assert.ThrowsAsync<ApiException>(
            () => api.CreateAsync(Queue.Resource, "b", "spec: {parent: a}"));
        Assert.Contains("b → a → b", cycle.Message);
    }

    private static string RunOf(string cpu) => "spec: {attempt: 1, steps: [{name: s, job: {template: {spec: "
        + $"{{containers: [{{name: c, image: i, env: [{{name: A, value: ''}}], resources: {{requests: {{cpu: {cpu}"
        + "}}}]}}}}]}";

    private static Task<ResourceObject> SetStatusAsync(TestPipeline api, ResourceObject item, string members) =>
        api.PatchAsync(item.Key, $"status: {{{members}}}", subresource: "status");

    private static void AssertSpec(string expected, ResourceObject item)
    {
        var spec = item.ToDocument()["spec"];
        Assert.True(JsonNode.DeepEquals(TestPipeline.Parse(expected)["spec"], spec), spec!.ToJsonString());
    }

    private static string ConditionsOf(ResourceObject item) => string.Join(", ", item.ToDocument()
        .Items("status", "conditions").Select(one => $"{one.Text("type")}={one.Text("status")} {one.Text("reason")}"));
}
