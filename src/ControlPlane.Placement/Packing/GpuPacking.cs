using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Kernels;

namespace ControlPlane.Placement.Packing;

/// <summary>
/// Chooses among GPU nodes so that the leftover capacity stays usable by the typical pod mix, which it learns from
/// arriving pods. Not thread-safe.
/// </summary>
/// <remarks>
/// The cost of placing a pod is the increase in the node's value, in milli-GPUs, rounded down to tens:
/// <code>
/// value = − value of the gaps (priced by the tightest packing of the mix)
///         + 0.3 · GPUs stranded without CPU
///         + 0.2 · fragmentation (preserves whole nodes for multi-GPU pods)
/// </code>
/// The lowest cost wins, then the lowest row, which keeps other nodes empty. See docs/benchmarks.md for results on
/// recorded cluster traces.
/// </remarks>
internal sealed class GpuPacking(NodeTable table)
{
    // Without the first weight, CPU runs out while GPUs are idle; at 1, CPU-rich nodes are hoarded. Without the second,
    // multi-GPU pods find no node; above 0.4, it overrides the prices.
    private const float StrandedWeight = 0.3f;
    private const float FragmentationWeight = 0.2f;

    // Smaller cost differences are noise, which would scatter pods across nodes.
    private const float StepMilli = 10;

    // The cost penalty for an empty node. Fuller nodes are preferred when CPU is as scarce as GPUs.
    private const float DensityWeight = 10;

    // Counts are halved at this total, so that the mix tracks recent arrivals.
    private const int SeenCountMax = 100_000;

    // The number of shapes whose costs are cached. Others are recomputed on each scan.
    private const int CachedCostsMax = 500;

    private readonly List<PodShape> _shapes = [];
    private readonly Queue<PodShape> _withCosts = [];
    private readonly ModelBalance _models = new();
    private readonly ProtectedGpuNodes _protected = new(table);
    private readonly float[] _worth = [.. Enumerable.Range(0, GpuColumn.Whole + 1).Select(idle => idle / 1000f)];
    private List<GpuRow> _rows = [];
    private byte[] _rowBits = [];
    private (int Facts, int Gpus) _nodesSeen = (-1, -1);
    private PodMix _mix = new([]);
    private StrandedGpus _stranded = new(0, 0);
    private int _nodesVersion;
    private int _epoch = 1;
    private int _gpusMax;
    private int _cpuMilliMax;
    private float _density;
    private double _seenCount;
    private double _learnAt = 1;

    /// <summary>Whether any node currently has GPUs.</summary>
    public bool HasRows
    {
        get
        {
            RefreshNodes();
            return _rows.Count > 0;
        }
    }

    /// <summary>Returns whether a node has GPUs.</summary>
    public bool Has(int row) => row / 8 < _rowBits.Length && RowBits.Has(_rowBits, row);

    /// <summary>Clears the bits of the nodes with GPUs.</summary>
    public void ExcludeGpuNodes(Span<byte> rows)
    {
        for (var at = 0; at < rows.Length; at++) rows[at] &= (byte)~_rowBits[at];
    }

    /// <summary>Returns the milli-GPUs that a fractional pod makes unusable for other pods.</summary>
    public float WasteOf(PodShape pod) =>
        pod.IsFractional ? Math.Max(0, (GpuColumn.Whole * _worth[pod.GpuMilli]) - pod.GpuMilli) : 0;

    /// <summary>Records an arriving pod in the mix.</summary>
    /// <param name="eligible">A bitmap of the nodes that it can use.</param>
    public void RecordArrival(PodShape pod, ReadOnlySpan<byte> eligible)
    {
        if (!HasRows) return;
        RefreshShape(pod, eligible);
        if (pod.SeenCount == 0) _shapes.Add(pod);
        pod.SeenCount++;
        _seenCount++;
        if (pod.GpuCount > 1) _protected.Track(pod);
        if (pod.GpuMilli > 0 && _models.RecordArrival(pod)) RebalanceModels();
        if (_seenCount >= SeenCountMax) Halve();
        if (_seenCount >= _learnAt) Learn();
    }

    /// <summary>Chooses a node with GPUs.</summary>
    /// <param name="open">A bitmap of the candidate nodes, which need not fit.</param>
    /// <param name="gpus">The GPU for a fractional request, otherwise empty.</param>
    /// <returns>A row, or <see cref="BestFit.None"/>.</returns>
    public int Choose(PodShape pod, ReadOnlySpan<byte> open, out GpuSet gpus)
    {
        RefreshShape(pod, open);
        var costs = CostsOf(pod);
        var avoided = _models.AvoidedBy(pod);
        var capacity = (double)table.TotalOf(table.ResourceId(NodeTable.GpuName)) / GpuColumn.Whole;
        var scarce = _models.RequestedCount > 0 ? _protected.ScarceFor(pod, capacity / _models.RequestedCount) : 0;
        var best = avoided != 0 || scarce != 0 ? Cheapest(pod, costs, open, avoided, scarce) : -1;
        if (best < 0) best = Cheapest(pod, costs, open, 0, 0);
        gpus = best >= 0 && costs.Gpu[best] >= 0 ? new(1UL << costs.Gpu[best]) : default;
        return best < 0 ? BestFit.None : _rows[best].Row;
    }

    private int Cheapest(PodShape pod, RowCosts costs, ReadOnlySpan<byte> open, uint avoided, ulong scarce)
    {
        var best = -1;
        var least = RowCosts.None;
        for (var index = 0; index < costs.Cost.Length; index++)
        {
            if (costs.Cost[index] >= least || !RowBits.Has(open, _rows[index].Row)) continue;
            if ((_rows[index].Model & avoided) != 0) continue;
            if (scarce != 0 && _protected.IsProtected(index, pod, scarce)) continue;
            best = index;
            least = costs.Cost[index];
        }

        return best;
    }

    private void RefreshNodes()
    {
        if (_nodesSeen == (table.AttributesVersion, table.Gpus.Version)) return;
        _nodesSeen = (table.AttributesVersion, table.Gpus.Version);
        var models = new Dictionary<string, int>(StringComparer.Ordinal);
        var rows = new List<GpuRow>();
        _gpusMax = 0;
        _cpuMilliMax = 0;
        _rowBits = new byte[BestFit.Padded(table.RowCount) / 8];
        for (var row = 0; row < table.RowCount; row++)
        {
            var gpuCount = table.Gpus.IdleOf(row).Length;
            if (gpuCount == 0 || table.AttributesOf(row) is not { } facts) continue;
            var name = facts.Labels.GetValueOrDefault(NodePacking.ModelLabel, "");
            if (!models.TryGetValue(name, out var model))
            {
                models.Add(name, model = Math.Min(models.Count, ModelBalance.ModelsMax - 1));
            }

            rows.Add(new(row, 1U << model, model));
            RowBits.Set(_rowBits, row, true);
            _gpusMax = Math.Max(_gpusMax, gpuCount);
            _cpuMilliMax = Math.Max(_cpuMilliMax, PodShape.Bounded(table.AllocatableOf(row, NodeTable.CpuResource)));
        }

        _nodesVersion++;
        if (rows.SequenceEqual(_rows)) return;
        _rows = rows;
        _protected.Reset(rows);
        while (_withCosts.TryDequeue(out var shape)) shape.Costs = null;
        if (_shapes.Count > 0) Learn();
    }

    // Refreshes a shape's cached data after node changes.
    private void RefreshShape(PodShape pod, ReadOnlySpan<byte> eligible)
    {
        RefreshNodes();
        if (pod.NodesSeen == _nodesVersion) return;
        pod.NodesSeen = _nodesVersion;
        pod.Measure(table);
        pod.Models = 0;
        foreach (var (row, model, _) in _rows)
        {
            if (RowBits.Has(eligible, row)) pod.Models |= model;
        }
    }

    private void Halve()
    {
        foreach (var shape in _shapes) shape.SeenCount = shape.SeenCount < 2 ? 0 : shape.SeenCount / 2;
        _shapes.RemoveAll(shape => shape.SeenCount == 0);
        _protected.Untrack(shape => shape is { SeenCount: 0, RunningCount: 0 });
        _models.Halve();
        _seenCount = _shapes.Sum(shape => shape.SeenCount);
        _learnAt = _seenCount;
    }

    private void RebalanceModels()
    {
        Span<double> free = stackalloc double[ModelBalance.ModelsMax];
        free.Clear();
        var all = 0U;
        foreach (var (row, model, index) in _rows)
        {
            all |= model;
            foreach (var idle in table.Gpus.IdleOf(row)) free[index] += _worth[Math.Max(0, idle)];
        }

        _models.Rebalance(free, all);
    }

    private void Learn()
    {
        _learnAt = Math.Max(_seenCount + 20, _seenCount * 5 / 4);
        _epoch++;
        _mix = new([.. _shapes.OrderByDescending(shape => shape.SeenCount)]);
        var demand = new SortedDictionary<int, double>();
        foreach (var shape in _shapes.Where(shape => shape.GpuMilli > 0))
        {
            demand[SlotsOf(shape)] = demand.GetValueOrDefault(SlotsOf(shape)) + (shape.SeenCount * shape.GpuCount);
        }

        if (demand.Count == 0) return;
        int[] sizes = [.. demand.Keys];
        var prices = PatternPrices.Solve(sizes, [.. demand.Values]);
        var worth = PatternPrices.WorthOfGaps(sizes, prices);
        for (var idle = 0; idle < _worth.Length; idle++)
        {
            _worth[idle] = (float)worth[idle * PatternPrices.SlotCount / GpuColumn.Whole];
        }

        LearnStranded(shape => prices[Array.IndexOf(sizes, SlotsOf(shape))] * shape.GpuCount);
    }

    private void LearnStranded(Func<PodShape, double> worthOf)
    {
        _stranded = new(_gpusMax, _cpuMilliMax);
        var cpuRequested = 0.0;
        var gpuRequested = 0.0;
        foreach (var shape in _shapes)
        {
            cpuRequested += shape.SeenCount * shape.CpuMilli;
            gpuRequested += shape.SeenCount * shape.GpuMilli;
            if (shape.GpuMilli > 0) _stranded.AddGpuPods(shape.SeenCount, shape.CpuMilli, worthOf(shape));
            else _stranded.AddCpuPods(shape.SeenCount, shape.CpuMilli);
        }

        var cpuFree = 0.0;
        var gpuFree = 0.0;
        foreach (var (row, _, _) in _rows)
        {
            cpuFree += table.FreeOf(row, NodeTable.CpuResource);
            foreach (var idle in table.Gpus.IdleOf(row)) gpuFree += idle;
        }

        // Above 1, CPU runs out before the GPUs do.
        var scarcity = cpuRequested / gpuRequested * gpuFree / Math.Max(1, cpuFree);
        _stranded.Learn(othersWeight: Math.Clamp((scarcity - 1.02) * 10, 0, 1));
        _density = DensityWeight * (float)Math.Clamp((scarcity - 0.95) * 10, 0, 1);
    }

    private static int SlotsOf(PodShape shape)
    {
        const int SlotMilli = GpuColumn.Whole / PatternPrices.SlotCount;
        return (shape.PartMilli + SlotMilli - 1) / SlotMilli;
    }

    /// <summary>Returns a shape's cost on every row, recomputing only rows that changed.</summary>
    private RowCosts CostsOf(PodShape pod)
    {
        if (pod.Costs is null)
        {
            if (_withCosts.Count == CachedCostsMax) _withCosts.Dequeue().Costs = null;
            _withCosts.Enqueue(pod);
            pod.Costs = new(_rows.Count);
        }

        var costs = pod.Costs;
        if (costs.Epoch != _epoch)
        {
            costs.Epoch = _epoch;
            Array.Clear(costs.SeenAt);
        }

        for (var index = 0; index < _rows.Count; index++)
        {
            var version = table.VersionOf(_rows[index].Row);
            if (costs.SeenAt[index] == version) continue;
            costs.SeenAt[index] = version;
            (costs.Cost[index], costs.Gpu[index]) = CostOf(pod, _rows[index]);
        }

        return costs;
    }

    private (int Cost, sbyte Gpu) CostOf(PodShape pod, GpuRow row)
    {
        if (!pod.FitsOn(table, row.Row)) return (RowCosts.None, -1);
        Span<int> idle = stackalloc int[table.Gpus.IdleOf(row.Row).Length];
        for (var at = 0; at < idle.Length; at++) idle[at] = Math.Max(0, table.Gpus.IdleOf(row.Row)[at]);
        var cpuMilli = PodShape.Bounded(table.FreeOf(row.Row, NodeTable.CpuResource));
        var memoryMib = PodShape.Bounded(table.FreeOf(row.Row, NodeTable.MemoryResource) >> 20);
        var before = ValueOf(cpuMilli, memoryMib, row.Model, idle);
        var density = 0f;
        if (_density > 0)
        {
            foreach (var gpu in idle) density += gpu;
            density = _density
                * ((cpuMilli / (float)_cpuMilliMax) + (density / (_gpusMax * (float)GpuColumn.Whole)));
        }

        cpuMilli -= pod.CpuMilli;
        memoryMib -= pod.MemoryMib;
        var best = float.PositiveInfinity;
        var chosen = -1;
        if (pod.IsFractional)
        {
            for (var gpu = 0; gpu < idle.Length; gpu++)
            {
                // Skip duplicates, since GPUs with equal idle amounts give equal values.
                if (idle[gpu] < pod.GpuMilli || idle[..gpu].Contains(idle[gpu])) continue;
                idle[gpu] -= pod.GpuMilli;
                var value = ValueOf(cpuMilli, memoryMib, row.Model, idle);
                idle[gpu] += pod.GpuMilli;
                if (value < best)
                {
                    best = value;
                    chosen = gpu;
                }
            }
        }
        else
        {
            var left = pod.GpuCount;
            for (var gpu = 0; left > 0; gpu++)
            {
                if (idle[gpu] < GpuColumn.Whole) continue;
                idle[gpu] = 0;
                left--;
            }

            best = ValueOf(cpuMilli, memoryMib, row.Model, idle);
        }

        return ((int)(MathF.Floor((best - before) / StepMilli) + density), (sbyte)chosen);
    }

    private float ValueOf(int cpuMilli, int memoryMib, uint model, ReadOnlySpan<int> idle)
    {
        var worth = 0f;
        foreach (var gpu in idle) worth += _worth[gpu];
        return (-GpuColumn.Whole * worth)
            + (GpuColumn.Whole * StrandedWeight * _stranded.Of(cpuMilli, worth))
            + (FragmentationWeight * _mix.UnusableOf(cpuMilli, memoryMib, model, idle));
    }
}
