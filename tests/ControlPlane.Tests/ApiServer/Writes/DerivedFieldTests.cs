using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;

namespace ControlPlane.Tests.ApiServer.Writes;

public sealed class DerivedFieldTests
{
    [Fact]
    public async Task A_pod_inherits_the_preemptionPolicy_of_a_group_without_a_priority_class()
    {
        await using var api = await TestPipeline.StartAsync();
        await api.CreateAsync(PodGroup.Resource, "g", "spec: {schedulingPolicy: {basic: {}}, preemptionPolicy: Never}");
        var pod = await api.CreateAsync(
            Pod.Resource, "p", "spec: {schedulingGroup: {podGroupName: g}, containers: [{name: c, image: i}]}");
        Assert.Equal("Never", pod.As<Pod>().Spec.PreemptionPolicy);
    }

    [Fact]
    public async Task A_Service_that_stops_being_a_load_balancer_loses_its_addresses()
    {
        await using var api = await TestPipeline.StartAsync();
        var key = (await api.CreateAsync(Service.Resource, "s", "spec: {type: LoadBalancer, ports: [{port: 80}]}")).Key;
        await api.PatchAsync(key, "status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}", subresource: "status");
        Assert.NotNull((await api.PatchAsync(key, "spec: {}")).As<Service>().Status!.LoadBalancer!.Ingress);
        Assert.Null((await api.PatchAsync(key, "spec: {type: NodePort}")).As<Service>().Status!.LoadBalancer!.Ingress);
    }
}
