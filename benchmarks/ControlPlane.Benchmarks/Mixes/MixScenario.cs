using ControlPlane.Harness;
using ControlPlane.TraceReplay;

namespace ControlPlane.Benchmarks.Mixes;

/// <summary>
/// Fills clusters without GPUs with random pod mixes, and compares the scheduler's packing with best fit.
/// </summary>
/// <remarks>
/// <c>dotnet run -c Release --project benchmarks/ControlPlane.Benchmarks -- mixes [--count 60] [--from 1]</c>
/// </remarks>
internal static class MixScenario
{
    private static readonly double[] Loads = [0.9, 0.95];

    public static int Run(string[] words)
    {
        var arguments = new Arguments(words);
        var mixes = Enumerable.Range(arguments.Number("from", 1), arguments.Number("count", 60)).ToList();
        arguments.RejectOthers();
        Console.WriteLine($"{mixes.Count} random mixes of pods on 200 nodes, means in %");
        Console.WriteLine($"{"",-12}  {"allocated when 100 % and 130 %",30}  {"unschedulable demand under",30}");
        Console.WriteLine($"{"",-12}  {"was requested",30}  {"churn at 90 % and 95 % load",30}");
        foreach (var (name, rule) in new[] { ("best fit", PackingPolicy.BestFit), ("controlplane", PackingPolicy.Prices) })
        {
            var fills = new List<FillResult>();
            var rejected = Loads.Select(_ => new List<double>()).ToArray();
            foreach (var seed in mixes)
            {
                var trace = RandomMix.Of(seed);
                fills.Add(FillSimulation.Run(trace, rule, seed, windowMax: 0));
                for (var load = 0; load < Loads.Length; load++)
                {
                    rejected[load].Add(ChurnSimulation.Run(trace, rule, seed, Loads[load]).Rejected);
                }
            }

            var filled = $"{100 * fills.Average(fill => fill.At100):f2} / {100 * fills.Average(fill => fill.At130):f2}";
            var without = string.Join(" / ", rejected.Select(results => $"{100 * results.Average():f2}"));
            Console.WriteLine($"{name,-12}  {filled,30}  {without,30}");
        }

        return 0;
    }
}
