using System.Diagnostics;
using ControlPlane.Harness;
using ControlPlane.Scheduling.Preemption;
using static ControlPlane.Benchmarks.Schedulers.SampleCluster;

namespace ControlPlane.Benchmarks.Schedulers;

/// <summary>Benchmarks preemption: the scheduler selects victims for high-priority pods on full nodes.</summary>
/// <remarks>
/// <c>dotnet run -c Release --project benchmarks/ControlPlane.Benchmarks -- evictions [--nodes 5000] [--pods 2000]</c>
/// </remarks>
internal static class EvictionScenario
{
    public static int Run(string[] words)
    {
        var arguments = new Arguments(words);
        var nodeCount = arguments.Number("nodes", 5000);
        var podCount = arguments.Number("pods", 2000);
        arguments.RejectOthers();
        Console.WriteLine($"{nodeCount} full nodes with {PodsPerNode} pods each, {podCount} higher-priority pods; "
            + "pods nominated per second, excluding the termination of the victims");
        // The first run is a JIT warm-up.
        foreach (var (name, cores) in new[]
        {
            ("", 1), ("one victim each", 1), ("two victims each", 2),
        })
        {
            var state = SampleCluster.Of(nodeCount, isFull: true);
            for (var pod = 0; pod < podCount; pod++) state.Apply(new(null, NewPod($"high-{pod}", cores, 1, "")));
            state.Refresh();
            state.Place(1000);
            var chooser = new VictimSelector();
            var start = Stopwatch.GetTimestamp();
            var count = 0;
            var victimCount = 0;
            do
            {
                foreach (var freed in chooser.Choose(state))
                {
                    count++;
                    victimCount += freed.Victims.Count;
                }
            }
            while (chooser.HasMore);
            var seconds = Stopwatch.GetElapsedTime(start).TotalSeconds;
            if (name.Length == 0) continue;
            Console.WriteLine($"{name}  {count / seconds,8:n0} /s  {count} pods, {victimCount} victims");
        }

        return 0;
    }
}
