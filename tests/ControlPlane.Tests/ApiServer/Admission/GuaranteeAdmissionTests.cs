using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.ApiServer.Admission;

public sealed class GuaranteeAdmissionTests
{
    [Theory]
    [InlineData("default", "n1", 2, true)]
    [InlineData("default", "n1", 1, false)]
    [InlineData("default", "n2", 2, false)]
    [InlineData("gold", "n1", 2, false)]
    public async Task A_pod_with_a_node_name_cannot_take_what_is_freed_for_another_queues_guarantee(
        string @namespace, string nodeName, int cpu, bool isRejected)
    {
        await using var api = await TestPipeline.StartAsync();
        await api.CreateAsync(Queue.Resource, "gold", "spec: {guarantee: {cpu: 2}}");
        await api.CreateAsync(Namespace.Resource, "gold", "metadata: {labels: {controlplane.dev/queue: gold}}");
        await api.CreateAsync(Node.Resource, "n1", "status: {allocatable: {cpu: 4}}");
        await api.CreateAsync(Pod.Resource, "running", PodOf("default", "n1", 1));
        var preemptor = await api.CreateAsync(Pod.Resource, "preemptor", PodOf("gold", "", 2));
        await api.PatchAsync(preemptor.Key, "status: {nominatedNodeName: n1}", subresource: "status");

        var create = api.CreateAsync(Pod.Resource, "pinned", PodOf(@namespace, nodeName, cpu));
        if (!isRejected) Assert.Equal(nodeName, (await create).As<Pod>().Spec.NodeName);
        else Assert.Contains("cpu: 2 reserved", (await Assert.ThrowsAsync<ApiException>(() => create)).Message);
    }

    private static string PodOf(string @namespace, string nodeName, int cpu) =>
        $"metadata: {{namespace: {@namespace}}}, spec: {{nodeName: '{nodeName}', "
        + $"containers: [{{name: c, image: i, resources: {{requests: {{cpu: {cpu}}}}}}}]}}";
}
