using System.Runtime.Intrinsics;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Packing;

/// <summary>The most frequent pod shapes, used to estimate a node's GPU fragmentation.</summary>
/// <remarks>
/// Implements the measure of Weng et al., "Beware of Fragmentation", USENIX ATC 2023. It processes 16 shapes at a time,
/// in integers, so the result is the same on every platform.
/// </remarks>
internal sealed class PodMix
{
    private const double Coverage = 0.95;

    // The fixed-point sum of all probabilities. Multiplied by the milli-GPUs of 64 GPUs, it fits in 31 bits.
    private const int ProbabilitySum = 1 << 14;

    // Larger than a GPU, so that pods without GPUs can use none of it.
    private const int Unusable = 2 * GpuColumn.Whole;

    private readonly int[] _cpuMilli;
    private readonly int[] _memoryMib;
    private readonly int[] _partMilli;
    private readonly int[] _gpuCount;
    private readonly int[] _models;
    private readonly int[] _probability;

    /// <param name="shapes">Sorted by descending frequency.</param>
    public PodMix(IReadOnlyList<PodShape> shapes)
    {
        var all = shapes.Sum(shape => shape.SeenCount);
        var count = 0;
        for (var sum = 0.0; count < shapes.Count && sum < Coverage * all; count++) sum += shapes[count].SeenCount;
        _cpuMilli = Column(shape => shape.CpuMilli);
        _memoryMib = Column(shape => shape.MemoryMib);
        _partMilli = Column(shape => shape.GpuMilli == 0 ? Unusable : shape.PartMilli);
        _gpuCount = Column(shape => Math.Max(1, shape.GpuCount));
        _models = Column(shape => (int)shape.Models);
        _probability = Column(shape => (int)(ProbabilitySum * shape.SeenCount / all));

        int[] Column(Func<PodShape, int> value)
        {
            var column = new int[(count + 15) / 16 * 16];
            for (var shape = 0; shape < count; shape++) column[shape] = value(shapes[shape]);
            return column;
        }
    }

    /// <summary>Returns the expected idle milli-GPUs on a node that the next pod cannot use.</summary>
    /// <param name="idle">The non-negative idle milli-GPUs of each GPU.</param>
    public float UnusableOf(int cpuMilli, int memoryMib, uint model, ReadOnlySpan<int> idle)
    {
        var all = 0;
        foreach (var gpu in idle) all += gpu;
        var sum = Vector512<int>.Zero;
        for (var at = 0; at < _cpuMilli.Length; at += 16)
        {
            var part = Vector512.Create(_partMilli.AsSpan(at));
            var tooSmall = Vector512<int>.Zero;
            var enoughCount = Vector512<int>.Zero;
            foreach (var gpu in idle)
            {
                if (gpu == 0) continue;
                var isSmall = Vector512.LessThan(Vector512.Create(gpu), part);
                tooSmall += Vector512.Create(gpu) & isSmall;
                // A true comparison is -1.
                enoughCount -= ~isSmall;
            }

            var fits = Vector512.LessThanOrEqual(Vector512.Create(_cpuMilli.AsSpan(at)), Vector512.Create(cpuMilli))
                & Vector512.LessThanOrEqual(Vector512.Create(_memoryMib.AsSpan(at)), Vector512.Create(memoryMib))
                & Vector512.GreaterThanOrEqual(enoughCount, Vector512.Create(_gpuCount.AsSpan(at)))
                & ~Vector512.Equals(
                    Vector512.Create(_models.AsSpan(at)) & Vector512.Create((int)model), Vector512<int>.Zero);
            sum += Vector512.ConditionalSelect(fits, tooSmall, Vector512.Create(all))
                * Vector512.Create(_probability.AsSpan(at));
        }

        return Vector512.Sum(sum) / (float)ProbabilitySum;
    }
}
