using ControlPlane.TraceReplay;

namespace ControlPlane.Benchmarks.Mixes;

/// <summary>
/// Generates a 200-node cluster without GPUs and a pod mix for it. The number of pod sizes varies, and small pods are
/// more frequent.
/// </summary>
internal static class RandomMix
{
    private const int NodeCount = 200;

    // The size of the pod pool to sample from. Large enough to include rare sizes.
    private const int PodCount = 20_000;

    /// <param name="seed">The same seed produces the same mix on every host.</param>
    public static Trace Of(int seed)
    {
        var random = new Random(seed);
        var sizeCount = new[] { 5, 20, 80, 300 }[random.Next(4)];
        var memoryPerCpu = 4096 * Math.Exp((random.NextDouble() - 0.5) * 1.2);
        var spread = 0.3 + random.NextDouble();
        var arePowers = random.Next(2) == 0;
        var sizes = new TracePod[sizeCount];
        var frequencies = new double[sizeCount];
        for (var index = 0; index < sizeCount; index++)
        {
            var cpuMilli = 250 * Math.Exp(random.NextDouble() * 4.2);
            var deviation = random.NextDouble() + random.NextDouble() + random.NextDouble() - 1.5;
            var memoryMib = cpuMilli / 1000 * memoryPerCpu * Math.Exp(spread * deviation * 1.6);
            if (arePowers)
            {
                cpuMilli = Power(cpuMilli, 250);
                memoryMib = Power(memoryMib, 256);
            }

            sizes[index] = new((long)Math.Min(cpuMilli, 16_000), (long)Math.Min(memoryMib, 65_536), 0, "", "");
            frequencies[index] = 1 / (index + 1.0) / (0.5 + (cpuMilli / 4000));
        }

        (long CpuMilli, long MemoryMib)[] kinds = random.Next(3) switch
        {
            0 => [(16_000, 65_536)],
            1 => [(32_000, 131_072), (64_000, 262_144)],
            _ => [(16_000, 131_072), (32_000, 131_072), (64_000, 131_072), (48_000, 196_608)],
        };
        TraceNode[] nodes = [.. Enumerable.Range(0, NodeCount).Select(index =>
        {
            var (cpuMilli, memoryMib) = kinds[random.Next(kinds.Length)];
            return new TraceNode($"node-{index}", cpuMilli, memoryMib, 0, "");
        })];
        return new(nodes, [.. Enumerable.Range(0, PodCount).Select(_ => sizes[Draw()])]);

        int Draw()
        {
            var rest = random.NextDouble() * frequencies.Sum();
            var index = 0;
            while (index < frequencies.Length - 1 && (rest -= frequencies[index]) > 0) index++;
            return index;
        }
    }

    private static double Power(double amount, double unit) => Math.Pow(2, Math.Round(Math.Log2(amount / unit))) * unit;
}
