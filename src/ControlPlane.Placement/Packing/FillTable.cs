using System.Runtime.CompilerServices;

namespace ControlPlane.Placement.Packing;

/// <summary>
/// For one node size, estimates the fraction that stays unused after the typical pod mix has filled its free capacity.
/// </summary>
/// <param name="cpuMilli">The node's CPU. Must be positive, like the memory.</param>
internal sealed class FillTable(int cpuMilli, int memoryMib)
{
    /// <summary>
    /// The number of cells. Free capacity is rounded to 1/64 of the node for lookups, and to 1/32 for learning.
    /// </summary>
    public const int CellCount = Side * Side;

    private const int Side = 65;
    private const int Cells = 32;

    // Models a node waiting for pods that suit it: a pod that leaves a tenth of it unused is weighted e⁻⁶ relative to a
    // perfect fit. At 0, every pod that fits would count equally, which makes the table nearly useless.
    private const int Selectivity = 60;

    // Growth below a tenth of the largest node is noise, which would scatter pods across nodes.
    private const double Step = 0.1;
    private const int Unit = 1 << 16;

    // A table of e^(−Selectivity · left). It avoids Math.Exp, whose last digit can differ between platforms.
    private static readonly double[] Decay = DecayOf(1024);

    private readonly double[] _left = new double[(Cells + 2) * (Cells + 2)];
    private readonly List<(double Cpu, double Memory, double Group, double Count)> _pods = [];
    private readonly int[] _values = new int[CellCount];
    private readonly float _cpuScale = (Side - 1f) / cpuMilli;
    private readonly float _memoryScale = (Side - 1f) / memoryMib;

    public int CpuMilli => cpuMilli;

    /// <summary>The unused fraction for each cell, in units of 2¹⁶ per step.</summary>
    public ReadOnlySpan<int> Values => _values;

    /// <summary>Recomputes the table for a pod mix.</summary>
    /// <param name="mix">The most frequent pod sizes.</param>
    /// <param name="cpuWeight">The scarcity of CPU, from 0 to 1. Memory has the remaining weight.</param>
    /// <param name="part">This node size's CPU as a fraction of the largest node's.</param>
    public void Learn(IReadOnlyList<PodSize> mix, double cpuWeight, double part)
    {
        _pods.Clear();
        foreach (var size in mix)
        {
            var cpu = (double)size.CpuMilli * Cells / cpuMilli;
            var memory = (double)size.MemoryMib * Cells / memoryMib;
            if (cpu + memory <= 0) continue;
            // Treat tiny pods as groups that fill one cell.
            var group = Math.Max(1, 1 / Math.Max(cpu, memory));
            _pods.Add((cpu, memory, group, size.SeenCount / group));
        }

        for (var cpuFree = 0; cpuFree <= Cells; cpuFree++)
        {
            for (var memoryFree = 0; memoryFree <= Cells; memoryFree++)
            {
                var weights = 0.0;
                var sum = 0.0;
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

    /// <summary>
    /// Returns the cell for the given free capacity. Placing a pod lowers a node's cell by the cell of the pod's
    /// request.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int CellOf(long cpu, long memoryMib) =>
        (IndexOf(cpu * _cpuScale) * Side) + IndexOf(memoryMib * _memoryScale);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int IndexOf(float share) => Math.Clamp((int)(share + 0.5f), 0, Side - 1);

    /// <summary>Interpolates bilinearly between cells.</summary>
    private double LeftAt(double cpu, double memory)
    {
        var row = (int)cpu;
        var column = (int)memory;
        cpu -= row;
        memory -= column;
        var at = (row * (Cells + 2)) + column;
        return (((_left[at] * (1 - memory)) + (_left[at + 1] * memory)) * (1 - cpu))
            + (((_left[at + Cells + 2] * (1 - memory)) + (_left[at + Cells + 3] * memory)) * cpu);
    }

    private static double[] DecayOf(int length)
    {
        // (1 − x/n)^n approximates e^(−x).
        var values = new double[length];
        var factor = 1 - ((double)Selectivity / length);
        values[0] = 1;
        for (var index = 1; index < length; index++) values[index] = values[index - 1] * factor;
        return values;
    }
}
