using ControlPlane.Tests.Controllers.Scheduling.Preemption;

namespace ControlPlane.Tests.Controllers.Scheduling;

public sealed class BalancedServiceTests : IDisposable
{
    private readonly SteppedCluster _cluster = new();

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData(32, 0, "7 7 6")]
    [InlineData(32, 8, "7 7 6")]
    [InlineData(64, 0, "9 6 5")]
    public async Task Twenty_apps_use_all_nodes_by_their_size(int firstCpu, int gpus, string expected)
    {
        AddNodes(firstCpu, gpus);
        for (var number = 0; number < 20; number++) _cluster.Add(new($"app{number}", "ns") { IsOwned = true });
        Assert.Equal(expected, await PlaceAsync());
    }

    [Theory]
    [InlineData("job")]
    [InlineData("gpu")]
    [InlineData("gang")]
    public async Task Other_work_is_packed(string kind)
    {
        AddNodes(32, kind == "gpu" ? 8 : 0);
        if (kind == "gang") _cluster.AddGang(new("app", "ns"), 3);
        else _cluster.Add(kind == "job" ? BacklogCluster.JobOf("app", "ns", 0) : new("app", "ns", Gpus: 1), 3);
        Assert.Equal("3 0 0", await PlaceAsync());
    }

    [Theory]
    [InlineData(28, 0, "0 0 1")]
    [InlineData(29, 0, "1 0 0")]
    [InlineData(1, 29, "1 0 0")]
    public async Task A_cluster_that_is_getting_full_keeps_its_empty_node(int cpu, int memoryGi, string expected)
    {
        AddNodes(32, 0);
        _cluster.AddNode("z-cordoned", cpu: 1000, memoryGi: 1000, spec: "{'unschedulable':true}");
        foreach (var node in (string[])["n0", "n1"]) _cluster.Add(new("load", "ns", cpu, memoryGi), node: node);
        _cluster.Add(new("app", "ns"));
        Assert.Equal(expected, await PlaceAsync());
    }

    private void AddNodes(int firstCpu, int gpus)
    {
        for (var node = 0; node < 3; node++) _cluster.AddNode($"n{node}", node == 0 ? firstCpu : 32, gpus: gpus);
    }

    private async Task<string> PlaceAsync()
    {
        await _cluster.StepAsync();
        var pods = _cluster.Pods.Where(pod => pod.Metadata.Name.StartsWith("app")).ToLookup(pod => pod.Spec.NodeName);
        return string.Join(' ', Enumerable.Range(0, 3).Select(node => pods[$"n{node}"].Count()));
    }
}
