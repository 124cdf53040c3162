using System.Net;
using ControlPlane.Agent;
using ControlPlane.Agent.Networking;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Agent.Nodes;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Harness;
using ControlPlane.Harness.Devices;
using ControlPlane.Harness.Images;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using static ControlPlane.Tests.Agent.Runtimes.RuntimeNode;

namespace ControlPlane.Tests.Agent.Runtimes;

/// <summary>Tests that a pod gets only its own part of its node's ports, GPUs and addresses.</summary>
[Collection(ImageSupport.OneAtATime)]
[Trait("Speed", "Slow")]
public sealed class NodeIsolationTests
{
    private static readonly NodeCapacity WithGpus = NodeCapacity.Parse("cpu=4,memory=4Gi,pods=10,nvidia.com/gpu=2");

    public NodeIsolationTests()
    {
        if ((Missing(AgentRuntime.Images) ?? new PodNetworks().UnsupportedReason) is { } missing) Assert.Skip(missing);
    }

    [Fact(Explicit = true)]
    public async Task The_host_has_no_IPv6_on_the_link_of_a_pod()
    {
        await using var node = await StartAsync(AgentRuntime.Images);
        node.Start("p", "containers: [{script: sleep 600}]");
        await node.Agent.UntilAsync("p", "Running");
        AssertNoIpv6(node, "p");
    }

    [Fact(Explicit = true)]
    public async Task A_node_without_a_range_does_not_lend_its_network()
    {
        using var scratch = new Scratch();
        var time = TimeProvider.System;
        var api = new TestApi();
        api.AddPod("p", TestAgent.Sh("true"));
        var pod = api.Find<Pod>("default", "p")!;
        await using var network =
            new HostNetworking(scratch.DirectoryPath, IPAddress.Loopback, "n1", null!, time, NullLogger.Instance);

        Assert.Throws<PodSandboxException>(() => network.SetUpPod(pod, 0, scratch["network"], isFirst: false));
    }

    [Theory(Explicit = true)]
    [InlineData("ns", "Pending")]
    [InlineData("default", "Running")]
    public async Task A_host_port_does_not_displace_the_balancer_of_another_namespace(string owner, string phase)
    {
        const int Port = 8_047;
        var api = new TestApi();
        api.Create(Namespace.Resource, Parse("metadata: {name: kube-system}"));
        api.Create(ConfigMap.Resource, Parse(
            "{metadata: {name: controlplane-features, namespace: kube-system}, data: {load-balancer: 'true'}}"));
        api.Create(Service.Resource, Parse($$"""
            metadata: {name: s, namespace: {{owner}} }
            spec: {type: LoadBalancer, ports: [{port: {{Port}} }]}
            """));
        api.Create(EndpointSlice.Resource, Parse($$"""
            metadata: {name: s, namespace: {{owner}}, labels: {kubernetes.io/service-name: s} }
            addressType: IPv4
            ports: [{name: "", port: 80}]
            endpoints: [{addresses: [10.244.0.99]}]
            """));
        await using var node = await StartAsync(AgentRuntime.Images, api);
        var cache = new NetworkCache(node.Agent.Data);
        await TestAgent.UntilAsync(() => cache.LoadBalancers is [{ Protocol: DnatRule.Tcp, Port: Port }], api.Dump);

        node.Start("p", $"containers: [{{script: sleep 600, ports: [{{containerPort: 80, hostPort: {Port}}}]}}]");

        if (phase == "Pending") await node.UntilEventAsync("FailedCreatePodSandBox", "in use by a LoadBalancer");
        await node.Agent.UntilAsync("p", phase);
    }

    [Fact(Explicit = true)]
    public async Task An_image_alone_does_not_give_a_container_the_gpus()
    {
        await using var node = await StartAsync(
            AgentRuntime.Images, new TestApi(), options => options with { Capacity = WithGpus });
        node.AddImage("cuda", Busybox(Parse("Env: [NVIDIA_VISIBLE_DEVICES=all]")));
        const string Main = "image: cuda, script: 'echo -n $NVIDIA_VISIBLE_DEVICES'";
        Assert.Equal("void", await node.RunAsync("plain", $"containers: [{{{Main}}}]"));
        Assert.Equal("1", await node.RunAsync(
            "explicit", $"containers: [{{{Main}, env: [{{name: NVIDIA_VISIBLE_DEVICES, value: '1'}}]}}]"));
    }

    [Fact(Explicit = true)]
    public async Task A_new_plugin_assigns_no_gpu_while_an_earlier_pod_uses_one()
    {
        await using var agent = new TestAgent(
            new TestApi(), change: options => options with { Capacity = WithGpus });
        await agent.Host.StartAsync(default);
        AddPod("earlier");
        await agent.UntilAsync("earlier", "Running");
        var directory = $"{agent.Data}/kubelet/device-plugins";
        await using var plugin = new TestDevicePlugin(directory, "nvidia.com/gpu", "a", "b");
        await plugin.StartAsync();
        await TestAgent.UntilAsync(() => plugin.Calls.Contains("ListAndWatch"), agent.Api.Dump);

        AddPod("later");

        await agent.UntilAsync("later",
            status => TestAgent.State(status).Text("waiting", "message").Contains("before the device plug-in"), "wait");
        agent.Api.DeletePod("earlier", 0);
        await agent.UntilAsync("later", "Running");

        void AddPod(string name) => agent.Api.AddPod(name, TestAgent.Sh("sleep 600",
            container: main => main["resources"] = Parse("limits: {nvidia.com/gpu: '1'}")));
    }

    internal static void AssertNoIpv6(RuntimeNode node, string pod)
    {
        Assert.SkipUnless(Directory.Exists("/proc/sys/net/ipv6"), "the kernel has no IPv6");
        var link = PodNetworks.LinkTo(IPAddress.Parse(node.Agent.Pod(pod).Text("status", "podIP")));
        Assert.Equal("1\n", File.ReadAllText($"/proc/sys/net/ipv6/conf/{link}/disable_ipv6"));
        Assert.DoesNotContain(link, File.ReadAllText("/proc/net/if_inet6"));
    }
}
