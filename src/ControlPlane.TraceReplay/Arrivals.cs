using System.Runtime.InteropServices;

namespace ControlPlane.TraceReplay;

/// <summary>
/// Generates the arrival order of a trace's pods: all of them shuffled, then an infinite random sample.
/// </summary>
internal static class Arrivals
{
    /// <param name="seed">The same seed gives the same order.</param>
    public static IEnumerable<TracePod> Of(IReadOnlyList<TracePod> pods, int seed)
    {
        var random = new Random(seed);
        var shuffled = pods.ToList();
        random.Shuffle(CollectionsMarshal.AsSpan(shuffled));
        foreach (var pod in shuffled) yield return pod;
        while (true) yield return pods[random.Next(pods.Count)];
    }
}
