using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Nodes;
using ControlPlane.Agent.Runtimes.Containers;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Harness;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Agent.Nodes;

public sealed class SystemPriorityTests
{
    [Theory]
    [InlineData(null, "8Gi", "3900m 7936Mi")]
    [InlineData(null, "1000Mi", "3900m 900Mi")]
    [InlineData("memory=1Gi", "8Gi", "4 7Gi")]
    [InlineData("cpu=5,memory=0", "8Gi", "0 8Gi")]
    public async Task A_node_registers_its_capacity_less_the_reservation(
        string? flag, string memory, string allocatable)
    {
        var api = new TestApi();
        await using var agent = new TestAgent(api, change: options => options with
        {
            Capacity = NodeCapacity.Parse($"cpu=4,memory={memory}"),
            Reservation = flag is null ? NodeReservation.Default : NodeReservation.Parse(flag),
        });
        await agent.Host.StartAsync(default);
        await agent.Host.WhenRegistered;

        var status = Assert.Single(api.All<Node>()).Status;
        Assert.Equal(allocatable, $"{status.Allocatable!["cpu"]} {status.Allocatable["memory"]}");
        Assert.Equal($"4 {memory}", $"{status.Capacity!["cpu"]} {status.Capacity["memory"]}");
    }

    [Theory]
    [InlineData("pods=1")]
    [InlineData("cpu=-1")]
    [InlineData("memory=much")]
    public void An_invalid_reservation_is_named(string text) =>
        Assert.Contains(text, Assert.Throws<FormatException>(() => NodeReservation.Parse(text)).Message);

    [Fact]
    public void The_ingress_proxy_weighs_as_much_as_a_full_node_and_its_memory_is_protected()
    {
        var container = new Container { Name = "proxy", Image = BuiltInIngress.Image };
        var proxy = new Pod
        {
            Metadata = new() { Namespace = BuiltInIngress.Namespace },
            Spec = new() { Containers = [container] },
        };
        var limits = ContainerResources.LimitsOf(proxy, container);
        Assert.Equal(Environment.ProcessorCount * 1024, limits.CpuShares);
        var tenant = proxy with { Metadata = new() { Namespace = "tenant" } };
        Assert.Equal(CgroupLimits.Of(0, 0, 0), ContainerResources.LimitsOf(tenant, container));

        using var root = new Scratch();
        Directory.CreateDirectory(root["controlplane/proxy"]);
        string[] files = [root["controlplane/memory.low"], root["controlplane/proxy/memory.low"]];
        foreach (var file in files) File.WriteAllText(file, "0");
        File.WriteAllText(root["cgroup.controllers"], "cpu memory");
        new ControlGroup("proxy", root.DirectoryPath).Create(limits);
        Assert.All(files, file => Assert.Equal($"{128 << 20}", File.ReadAllText(file)));
    }
}
