using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

/// <summary>Which pods of one queue and priority are preempted.</summary>
public sealed class VictimChoiceTests : IDisposable
{
    private static readonly App Urgent = new("urgent", "team") { PriorityClass = "high", IsOwned = true };

    private readonly SteppedCluster _cluster = new();

    public VictimChoiceTests() => _cluster.AddQueue("team");

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public async Task A_pod_that_nothing_replaces_goes_after_an_apps_last_ready_pod()
    {
        _cluster.AddNode("n", cpu: 2);
        _cluster.Add(new("notebook", "team"), node: "n");
        _cluster.Time.Advance(TimeSpan.FromMinutes(1));
        _cluster.Add(new("worker", "team") { IsOwned = true }, node: "n");
        var ready = Given.Parse("{'status':{'phase':'Running','conditions':[{'type':'Ready','status':'True'}]}}");
        _cluster.Api.Patch(SteppedCluster.KeyOf(_cluster.Running("worker")[0]), ready, "status");

        _cluster.Add(Urgent);
        await _cluster.StepAsync();
        Assert.Equal("worker-001", Assert.Single(_cluster.Terminating).Metadata.Name);
    }

    [Fact]
    public async Task An_owner_goes_after_what_it_owns()
    {
        _cluster.AddNode("n", cpu: 2);
        _cluster.Add(new("driver", "team") { IsOwned = true }, node: "n");
        var executor = new App("executor", "team").PodDocument("executor-001");
        executor["spec"]!["nodeName"] = "n";
        executor["metadata"]!["ownerReferences"] = new JsonArray(Given.Parse(
            $"{{'apiVersion':'v1','kind':'Pod','name':'driver-001','uid':'{_cluster.Pods[0].Metadata.Uid}'}}"));
        _cluster.Api.Create(Pod.Resource, executor);

        _cluster.Add(Urgent);
        await _cluster.StepAsync();
        Assert.Equal("executor-001", Assert.Single(_cluster.Terminating).Metadata.Name);
    }

    [Fact]
    public async Task Replicas_take_their_victims_on_different_nodes()
    {
        for (var node = 0; node < 4; node++)
        {
            _cluster.AddNode($"n{node}", cpu: 4);
            _cluster.Add(new("large", "team", Cpu: 4), node: $"n{node}");
        }

        _cluster.Add(Urgent, 3);
        await _cluster.StepAsync();
        while (_cluster.Terminating is [var first, ..])
        {
            _cluster.Finish(first);
            await _cluster.StepAsync();
        }

        var nodes = _cluster.Running("urgent").ConvertAll(pod => pod.Spec.NodeName);
        Assert.Equal((3, 3, 3), (nodes.Count, nodes.Distinct().Count(), _cluster.VictimCount));
    }
}
