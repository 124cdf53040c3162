namespace ControlPlane.Placement.Packing;

/// <summary>Estimates how many of a node's GPUs stay idle because its CPU runs out first.</summary>
/// <remarks>
/// Pods from the mix fill k GPUs and c cores until none fits. S(k, c) is the mean of S(k − 1, c − x) over the cores x
/// used per whole GPU, or k if no x fits.
/// </remarks>
internal sealed class StrandedGpus
{
    // The number of cells for free CPU. On a 128-core node, a cell is one core.
    private const int CellCount = 128;
    private const int Width = CellCount + 2;

    private readonly int _gpusMax;
    private readonly double _cellMilli;
    private readonly float[] _stranded;
    private readonly double[] _closing = new double[CellCount + 1];
    private readonly double[] _cpuOnly = new double[CellCount + 1];

    /// <param name="gpusMax">The largest GPU count of any node.</param>
    /// <param name="cpuMilliMax">The largest CPU amount of any GPU node.</param>
    public StrandedGpus(int gpusMax, long cpuMilliMax)
    {
        _gpusMax = gpusMax;
        _cellMilli = Math.Max(1000, (double)cpuMilliMax / CellCount);
        _stranded = new float[(gpusMax + 2) * Width];
    }

    /// <summary>Adds pods that use GPUs to the mix.</summary>
    /// <param name="worth">The value of one such pod, in whole GPUs.</param>
    public void AddGpuPods(double count, int cpuMilli, double worth)
    {
        if (worth < 0.05) return;
        var cells = Math.Ceiling(cpuMilli / _cellMilli / worth);
        if (cells <= CellCount) _closing[(int)cells] += count * worth;
    }

    /// <summary>Adds CPU-only pods to the mix.</summary>
    public void AddCpuPods(double count, int cpuMilli) =>
        _cpuOnly[(int)Math.Clamp(Math.Ceiling(cpuMilli / _cellMilli), 1, CellCount)] += count;

    /// <summary>Computes the table from the mix.</summary>
    /// <param name="othersWeight">The weight of CPU-only pods, from 0 if CPU is plentiful to 1 if it is scarce.</param>
    public void Learn(double othersWeight)
    {
        for (var gpus = 1; gpus <= _gpusMax + 1; gpus++)
        {
            for (var cells = 0; cells < Width; cells++)
            {
                var probability = 0.0;
                var sum = 0.0;
                for (var used = 0; used <= Math.Min(cells, CellCount); used++)
                {
                    probability += _closing[used];
                    sum += _closing[used] * _stranded[((gpus - 1) * Width) + cells - used];
                    if (used == 0 || othersWeight == 0) continue;
                    probability += othersWeight * _cpuOnly[used];
                    sum += othersWeight * _cpuOnly[used] * _stranded[(gpus * Width) + cells - used];
                }

                _stranded[(gpus * Width) + cells] = (float)(probability > 0 ? sum / probability : gpus);
            }
        }
    }

    /// <param name="gpus">The idle GPUs, with fractions counted by their value.</param>
    public float Of(int freeCpuMilli, float gpus)
    {
        var cells = Math.Min(CellCount, (float)(freeCpuMilli / _cellMilli));
        gpus = Math.Min(gpus, _gpusMax);
        var cell = (int)cells;
        var gpu = (int)gpus;
        var cellRest = cells - cell;
        var gpuRest = gpus - gpu;
        var at = (gpu * Width) + cell;
        return (Between(at) * (1 - gpuRest)) + (Between(at + Width) * gpuRest);

        float Between(int from) => (_stranded[from] * (1 - cellRest)) + (_stranded[from + 1] * cellRest);
    }
}
