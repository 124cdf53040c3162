using System.Diagnostics;

namespace ControlPlane.TraceReplay;

/// <summary>The result of one churn simulation.</summary>
/// <param name="Rejected">The fraction of the demand that could not be placed.</param>
internal sealed record ChurnResult(double Rejected, int DecisionCount, TimeSpan Duration);

/// <summary>
/// Simulates pods arriving and finishing on a nearly full cluster. A pod that does not fit is not retried.
/// </summary>
internal static class ChurnSimulation
{
    // The number of full pod turnovers: three to reach a steady state and three to measure.
    private const int TurnoverCount = 6;

    /// <param name="seed">Determines the order in which pods arrive and finish.</param>
    /// <param name="load">The fraction of the cluster that the pods would use if all of them fit.</param>
    /// <exception cref="TraceException">The pods request none of the measured resource.</exception>
    public static ChurnResult Run(Trace trace, PackingPolicy rule, int seed, double load)
    {
        var cluster = new TraceCluster(trace.Nodes, rule);
        cluster.RequireDemand(trace.Pods);
        var parts = trace.Pods.Select(cluster.FractionsOf).ToList();
        var mean = cluster.HasGpus ? parts.Average(part => part[2])
            : Math.Max(parts.Average(part => part[0]), parts.Average(part => part[1]));
        // The number of pods that produces this load. At that number, departures balance arrivals.
        var population = load / mean;
        var random = new Random(seed);
        var running = new List<TracePlacement>();
        var leaving = 0.0;
        var requested = 0.0;
        var rejected = 0.0;
        var count = (int)Math.Clamp(TurnoverCount * population, 2, int.MaxValue);
        var start = Stopwatch.GetTimestamp();
        for (var arrival = 0; arrival < count; arrival++)
        {
            for (leaving += running.Count / population; leaving >= 1 && running.Count > 0; leaving--)
            {
                var index = random.Next(running.Count);
                cluster.Release(running[index]);
                running[index] = running[^1];
                running.RemoveAt(running.Count - 1);
            }

            var next = random.Next(parts.Count);
            cluster.Arrive(trace.Pods[next]);
            var place = cluster.Place(trace.Pods[next]);
            if (place is not null) running.Add(place.Value);
            if (arrival < count / 2) continue;
            var demand = cluster.HasGpus ? parts[next][2] : parts[next][0] + parts[next][1];
            requested += demand;
            if (place is null) rejected += demand;
        }

        return new(requested > 0 ? rejected / requested : 0, count, Stopwatch.GetElapsedTime(start));
    }
}
