using System.Text.Json.Nodes;
using ControlPlane.Agent;
using ControlPlane.Agent.Linux;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Harness.Images;

namespace ControlPlane.Tests.Agent.Runtimes;

[Collection(ImageSupport.OneAtATime)]
public sealed class BuiltInResizeTests() : ResizeTests(AgentRuntime.Images);

[Collection(ImageSupport.OneAtATime)]
[Trait("Suite", "Long")]
[Trait("Part", "runtimes")]
public sealed class ContainerdResizeTests() : ResizeTests(AgentRuntime.Oci);

[Trait("Speed", "Slow")]
public abstract class ResizeTests(AgentRuntime runtime) : RuntimeTests(runtime)
{
    private static readonly string Script = "trap 'exit 0' TERM; cd /sys/fs/cgroup; while :; do echo $(cat "
        + (ControlGroup.V1Hierarchies.Count > 0 ? "memory/memory.limit_in_bytes cpu/cpu.cfs_quota_us"
            : "memory.max cpu.max") + "); sleep 0.1; done";

    [Fact(Explicit = true)]
    public async Task A_resize_changes_the_limits_in_place_or_by_a_restart_according_to_resizePolicy()
    {
        Node.Start("p", $$$"""
            restartPolicy: OnFailure
            terminationGracePeriodSeconds: 100
            containers:
            - script: "{{{Script}}}"
              resources: {limits: {memory: 64Mi, cpu: 500m}, requests: {memory: 1Mi, cpu: 10m}}
            - name: jvm
              script: "{{{Script}}}"
              resources: {limits: {memory: 64Mi, cpu: 500m}, requests: {memory: 1Mi, cpu: 10m}}
              resizePolicy: [{resourceName: memory, restartPolicy: RestartContainer}]
            """);
        await Node.UntilLogAsync("p", "67108864 50000");
        await Node.UntilLogAsync("p", "67108864 50000", container: "jvm");

        Resize("p", "{limits: {memory: 128Mi, cpu: 700m}, requests: {memory: 1Mi, cpu: 20m}}");
        await Node.UntilLogAsync("p", "134217728 70000");
        await Node.UntilLogAsync("p", "134217728 70000", attempt: 1, container: "jvm");
        var status = await Agent.UntilAsync("p", now => ConditionOf(now, "PodResizeInProgress") is null
            && now.Items("containerStatuses").All(one => one.Text("resources", "limits", "cpu") == "700m"), "resized");
        Assert.Equal([(0, "20m"), (1, "20m")], status.Items("containerStatuses")
            .Select(one => (one.Number("restartCount"), one.Text("allocatedResources", "cpu"))));
        Assert.Equal(2, status.Number("observedGeneration"));
    }

    [Fact(Explicit = true)]
    public async Task A_resize_that_does_not_fit_is_pending_until_it_does()
    {
        var all = Agent.Api.Find(ControlPlane.Api.Kinds.Nodes.Node.Resource, null, "n1")
            .Text("status", "allocatable", "cpu");
        foreach (var name in (string[])["p", "other"])
        {
            Node.Start(name, "containers: [{script: sleep 999, resources: {requests: {cpu: 100m}}}]");
            await Agent.UntilAsync(name, "Running");
        }

        Task<JsonObject> UntilPendingAsync(string? reason) => Agent.UntilAsync(
            "p", now => ConditionOf(now, "PodResizePending")?.Text("reason") == reason, $"pending: {reason}");
        Resize("p", "{requests: {cpu: '100000'}}");
        var status = await UntilPendingAsync("Infeasible");
        Assert.Equal("100m", status.Items("containerStatuses").Single().Text("allocatedResources", "cpu"));

        // The node accounts for allocated resources, not for those in the spec.
        await Node.RunAsync("small", "containers: [{script: 'true', resources: {requests: {cpu: 100m}}}]");
        Resize("p", $"{{requests: {{cpu: '{all}'}} }}");
        await UntilPendingAsync("Deferred");
        await Node.DeleteAsync("other");
        status = await UntilPendingAsync(null);
        Assert.Equal(all, status.Items("containerStatuses").Single().Text("allocatedResources", "cpu"));
    }

    private static JsonObject? ConditionOf(JsonObject status, string type) =>
        status.Items("conditions").FirstOrDefault(condition => condition.Text("type") == type);

    private void Resize(string pod, string resources)
    {
        var containers = Agent.Pod(pod).At("spec", "containers")!.DeepClone();
        foreach (var container in containers.Items()) container["resources"] = RuntimeNode.Parse(resources);
        Agent.Api.Patch(new(Pod.Resource, "default", pod),
            new() { ["spec"] = new JsonObject { ["containers"] = containers } }, "resize");
    }
}
