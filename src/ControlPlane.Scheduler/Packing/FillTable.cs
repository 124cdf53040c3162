using System.Runtime.CompilerServices;

namespace ControlPlane.Scheduler.Packing;

/// <summary>For one size of node: the part of it that stays empty at the end, when the usual pods fill up what is free
/// now.</summary>
/// <param name="cpuMilli">Of a node, above 0, like the memory.</param>
internal sealed class FillTable(int cpuMilli, int memoryMib)
{
    /// <summary>The number of cells: free room is rounded to 1/64 of the node to look it up, and to 1/32 to
    /// learn.</summary>
    public const int CellCount = Side * Side;

    private const int Side = 65;
    private const int Cells = 32;

    // A node waits for pods that suit it: one that leaves a tenth of it empty counts e⁻⁶ times as much as one that
    // leaves nothing. At 0 any pod that fits would count, and the table would be of little use.
    private const int Patience = 60;

    // Less growth than a tenth of the largest node is noise, and noise scatters pods over the nodes.
    private const double Step = 0.1;
    private const int Unit = 1 << 16;

    // e^(−Patience · left), without a function whose last digit differs from machine to machine.
    private static readonly double[] Decay = DecayOf(1024);

    private readonly double[] _left = new double[(Cells + 2) * (Cells + 2)];
    private readonly List<(double Cpu, double Memory, double Group, double Count)> _pods = [];
    private readonly int[] _values = new int[CellCount];
    private readonly float _cpuScale = (Side - 1f) / cpuMilli;
    private readonly float _memoryScale = (Side - 1f) / memoryMib;

    public int CpuMilli => cpuMilli;

    /// <summary>The part that stays empty, by cell, in steps of 2¹⁶.</summary>
    public ReadOnlySpan<int> Values => _values;

    /// <summary>Learns what usually comes.</summary>
    /// <param name="mix">The most frequent sizes.</param>
    /// <param name="cpuWeight">0 to 1: how scarce CPU is for them. Memory has the rest.</param>
    /// <param name="part">The CPU of such a node, as a part of that of the largest.</param>
    public void Learn(IReadOnlyList<PodSize> mix, double cpuWeight, double part)
    {
        _pods.Clear();
        foreach (var size in mix)
        {
            var cpu = (double)size.CpuMilli * Cells / cpuMilli;
            var memory = (double)size.MemoryMib * Cells / memoryMib;
            if (cpu + memory <= 0) continue;
            // Tiny pods come in groups that fill a cell.
            var group = Math.Max(1, 1 / Math.Max(cpu, memory));
            _pods.Add((cpu, memory, group, size.SeenCount / group));
        }

        for (var cpuFree = 0; cpuFree <= Cells; cpuFree++)
        {
            for (var memoryFree = 0; memoryFree <= Cells; memoryFree++)
            {
                var (weights, sum) = (0.0, 0.0);
                foreach (var (cpu, memory, group, count) in _pods)
                {
                    if (cpu > cpuFree + 1e-9 || memory > memoryFree + 1e-9) continue;
                    var left = LeftAt(
                        Math.Max(0, cpuFree - (cpu * group)), Math.Max(0, memoryFree - (memory * group)));
                    var weight = count * Decay[(int)(left * (Decay.Length - 1))];
                    weights += weight;
                    sum += weight * left;
                }

                _left[(cpuFree * (Cells + 2)) + memoryFree] = weights > 0 ? sum / weights
                    : ((cpuWeight * cpuFree) + ((1 - cpuWeight) * memoryFree)) / Cells;
            }
        }

        for (var cpu = 0; cpu < Side; cpu++)
        {
            for (var memory = 0; memory < Side; memory++)
            {
                _values[(cpu * Side) + memory] = (int)(Unit * LeftAt(cpu / 2.0, memory / 2.0) * part / Step);
            }
        }
    }

    /// <summary>The cell of a node that has this much free. When a pod takes some of it, the node's cell moves down by
    /// the cell of what the pod asks for.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int CellOf(long cpu, long memoryMib) =>
        (IndexOf(cpu * _cpuScale) * Side) + IndexOf(memoryMib * _memoryScale);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int IndexOf(float share) => Math.Clamp((int)(share + 0.5f), 0, Side - 1);

    /// <summary>Between cells the mean of those around.</summary>
    private double LeftAt(double cpu, double memory)
    {
        var (row, column) = ((int)cpu, (int)memory);
        (cpu, memory) = (cpu - row, memory - column);
        var at = (row * (Cells + 2)) + column;
        return (((_left[at] * (1 - memory)) + (_left[at + 1] * memory)) * (1 - cpu))
            + (((_left[at + Cells + 2] * (1 - memory)) + (_left[at + Cells + 3] * memory)) * cpu);
    }

    private static double[] DecayOf(int length)
    {
        // (1 − x/n)^n is e^(−x), near enough.
        var (values, factor) = (new double[length], 1 - ((double)Patience / length));
        values[0] = 1;
        for (var index = 1; index < length; index++) values[index] = values[index - 1] * factor;
        return values;
    }
}
