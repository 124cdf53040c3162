using System.Diagnostics;
using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Harness;
using static ControlPlane.Benchmarks.Schedulers.SampleCluster;

namespace ControlPlane.Benchmarks.Schedulers;

/// <summary>Benchmarks the placement of one large gang in an empty cluster.</summary>
/// <remarks>
/// <c>dotnet run -c Release --project benchmarks/ControlPlane.Benchmarks -- gang [--nodes 50000] [--pods 10000]</c>
/// </remarks>
internal static class GangScenario
{
    private const string Member = """ "schedulingGroup": {"podGroupName": "g"}, """;

    public static int Run(string[] words)
    {
        var arguments = new Arguments(words);
        var nodeCount = arguments.Number("nodes", 50_000);
        var podCount = arguments.Number("pods", 10_000);
        arguments.RejectOthers();
        for (var run = 0; run < 3; run++)
        {
            var state = SampleCluster.Of(nodeCount, isFull: false);
            state.Apply(new(null, Make(PodGroup.Resource, "ns", "g", $$"""
                {"metadata": {"name": "g"}, "spec": {"schedulingPolicy": {"gang": {"minCount": {{podCount}} } } } }
                """)));
            for (var pod = 0; pod < podCount; pod++) state.Apply(new(null, NewPod($"p{pod}", PodsPerNode, 0, Member)));
            var clock = Stopwatch.StartNew();
            state.Refresh();
            var placedCount = state.Place(1000)?.Count;
            Console.WriteLine($"{placedCount} pods, a node each, on {nodeCount} nodes: {clock.ElapsedMilliseconds} ms");
            if (placedCount != podCount) return 1;
        }

        return 0;
    }
}
