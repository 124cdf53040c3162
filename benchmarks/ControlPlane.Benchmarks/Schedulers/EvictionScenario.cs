using System.Diagnostics;
using ControlPlane.Controllers.Scheduling;
using ControlPlane.Harness;
using static ControlPlane.Benchmarks.Schedulers.SampleCluster;

namespace ControlPlane.Benchmarks.Schedulers;

/// <summary>Important pods come to full nodes: the scheduler chooses, for each of them, the pods to stop.</summary>
/// <remarks><c>dotnet run -c Release --project benchmarks/ControlPlane.Benchmarks -- evictions [--nodes 5000] [--pods
/// 2000]</c></remarks>
internal static class EvictionScenario
{
    public static int Run(string[] words)
    {
        var arguments = new Arguments(words);
        var (nodeCount, podCount) = (arguments.Number("nodes", 5000), arguments.Number("pods", 2000));
        arguments.RefuseOthers();
        Console.WriteLine($"{nodeCount} full nodes with {PodsANode} pods each, {podCount} more important pods; "
            + "pods a second that got a place, without the end of those that are stopped");
        // The first time, the code is not compiled yet.
        foreach (var (name, cores) in new[]
        {
            ("", 1), ("each in the place of one", 1), ("each in the place of two", 2),
        })
        {
            var state = SampleCluster.Of(nodeCount, isFull: true);
            for (var pod = 0; pod < podCount; pod++) state.Apply(new(null, NewPod($"high-{pod}", cores, 1, "")));
            state.Refresh();
            state.Place(1000);
            var chooser = new EvictionChooser(TimeProvider.System);
            var (start, count, victimCount) = (Stopwatch.GetTimestamp(), 0, 0);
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
            Console.WriteLine($"{name}  {count / seconds,8:n0} /s  {count} pods, {victimCount} stopped");
        }

        return 0;
    }
}
