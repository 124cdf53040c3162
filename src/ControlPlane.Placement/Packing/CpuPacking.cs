using System.Numerics;
using System.Runtime.CompilerServices;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Kernels;

namespace ControlPlane.Placement.Packing;

/// <summary>
/// Chooses among nodes without GPUs. A pod goes to the node whose expected waste, after the typical pod mix has filled
/// it, grows the least. Ties go to the fullest node.
/// </summary>
/// <remarks>
/// Best fit is used until enough pods have arrived to learn the mix. See docs/benchmarks.md for results.
/// </remarks>
internal sealed class CpuPacking
{
    // Fewer samples say little about future pods.
    private const int SeenCountMin = 50;

    // Counts are halved at this total, so that the mix tracks recent arrivals.
    private const int SeenCountMax = 100_000;

    // The number of pod sizes that tables are learned from. Rarer sizes would change little.
    private const int MixMax = 150;

    // The number of node sizes with their own table. Tables use fractions of a node, so other sizes can share one.
    private const int TablesMax = 16;

    // A pod is large if it requests at least a quarter of the largest node.
    private const int LargePart = 4;

    private const byte NoTable = TablesMax;
    private const int GrowthBits = 16;
    private const int FreeBits = 32;
    private const long ProtectedPenalty = 1L << 60;

    private readonly NodeTable _table;
    private readonly ProtectedCpuNodes _protected;
    private readonly Dictionary<(int Cpu, int Memory), PodSize> _sizes = [];

    // The most frequent sizes, in descending order.
    private readonly List<PodSize> _mix = [];
    private List<(int Cpu, int Memory)> _nodeSizes = [];
    private List<FillTable> _tables = [];
    private byte[] _tableOf = [];

    // The values of all tables concatenated, plus a zero for nodes without a table.
    private int[] _values = [];

    // For each node, the index in _values for its free capacity.
    private int[] _cellOf = [];
    private long _changesSeen = -1;

    // For each table, how far the current pod moves a node's cell.
    private readonly int[] _moves = new int[TablesMax + 1];
    private PodShape? _movesOf;
    private (int Facts, long Capacity) _nodesSeen = (-1, -1);
    private (double Cpu, double Memory) _capacity;
    private (double Cpu, double Memory) _largest;
    private (double Cpu, double Memory) _requested;
    private double _seenCount;
    private double _learnAt = SeenCountMin;
    private int _epoch;

    public CpuPacking(NodeTable table)
    {
        _table = table;
        _protected = new(table, row => _tableOf[row] != NoTable);
    }

    /// <summary>Whether enough pods have arrived to learn the mix.</summary>
    public bool IsReady => _epoch > 0;

    /// <summary>Records an arriving pod in the mix.</summary>
    public void RecordArrival(PodShape pod)
    {
        if (pod.Size is not { SeenCount: > 0 })
        {
            pod.Measure(_table);
            if (pod.GpuMilli > 0) return;
            pod.Join(SizeOf(pod));
        }

        RefreshNodes();
        var size = pod.Size!;
        size.SeenCount++;
        _seenCount++;
        _requested = (_requested.Cpu + size.CpuMilli, _requested.Memory + size.MemoryMib);
        if (size.CpuMilli * LargePart >= _largest.Cpu || size.MemoryMib * LargePart >= _largest.Memory)
        {
            _protected.Track(size);
        }

        if (_seenCount >= SeenCountMax) Halve();
        if (_seenCount < _learnAt) return;
        _learnAt = Math.Max(_seenCount + 20, _seenCount * 3 / 2);
        _epoch++;
        Learn(_tables);
    }

    /// <summary>Returns the state that a choice depends on, other than the nodes' free amounts.</summary>
    public CpuPackingState StateFor(PodShape pod)
    {
        RefreshNodes();
        RefreshCells();
        var full = 1 / Math.Max(_requested.Cpu / _capacity.Cpu, _requested.Memory / _capacity.Memory);
        return new(_epoch, double.IsFinite(full) ? _protected.ScarceFor(pod.Size!, full) : 0);
    }

    /// <summary>Chooses among a range of rows like <see cref="BestFit"/>, but with the packing score.</summary>
    public int Choose(PodShape pod, CpuPackingState state, in Demand demand,
        ReadOnlySpan<byte> eligible, int from, int rowCount, out long bestScore)
    {
        var best = BestFit.None;
        bestScore = long.MaxValue;
        if (_movesOf != pod) ComputeMoves(pod);
        for (; from < rowCount; from += BestFit.RowBlock)
        {
            for (var open = Feasibility.Of(demand, eligible, from, rowCount); open != 0; open &= open - 1)
            {
                var row = from + BitOperations.TrailingZeroCount(open);
                // The remaining score terms cannot make this row better.
                if (GrowthOf(row) >= bestScore) continue;
                var score = ScoreOf(pod, state, demand, row);
                if (score < bestScore)
                {
                    best = row;
                    bestScore = score;
                }
            }
        }

        return best;
    }

    /// <summary>Chooses among the rows that passed the <see cref="NodePrefilter"/>.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public int Choose(PodShape pod, CpuPackingState state, in Demand demand, ReadOnlySpan<int> rows)
    {
        var best = BestFit.None;
        var bestScore = long.MaxValue;
        if (_movesOf != pod) ComputeMoves(pod);
        var cells = _cellOf;
        var tables = _tableOf;
        var moves = _moves;
        var values = _values;
        var asked = demand;
        foreach (var row in rows)
        {
            // A row that does not fit can end up below the first cell.
            var after = cells[row] - moves[tables[row]];
            if (after < 0 || Growth(values[after], values[cells[row]]) + asked.FreeOf(row) >= bestScore) continue;
            var score = demand.Fits(row) ? ScoreOf(pod, state, demand, row) : long.MaxValue;
            if (score < bestScore)
            {
                best = row;
                bestScore = score;
            }
        }

        return best;
    }

    /// <summary>Returns the score of a row that fits. Lower is better.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public long ScoreOf(PodShape pod, CpuPackingState state, in Demand demand, int row)
    {
        if (_movesOf != pod) ComputeMoves(pod);
        return GrowthOf(row) + demand.FreeOf(row)
            + (_protected.IsProtected(row, pod.Size!, state.Scarce) ? ProtectedPenalty : 0);
    }

    // Negative if the expected waste shrinks.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private long GrowthOf(int row) => Growth(_values[_cellOf[row] - _moves[_tableOf[row]]], _values[_cellOf[row]]);

    private static long Growth(int after, int before) => (long)((after - before) >> GrowthBits) << FreeBits;

    private void ComputeMoves(PodShape pod)
    {
        for (var table = 0; table < _tables.Count; table++)
        {
            _moves[table] = _tables[table].CellOf(pod.CpuMilli, pod.MemoryMib);
        }

        _moves[NoTable] = 0;
        _movesOf = pod;
    }

    private void RefreshCells()
    {
        foreach (var row in _table.ChangedSince(_changesSeen)) _cellOf[row] = CellOf(row);
        _changesSeen = _table.ChangeCount;
    }

    private int CellOf(int row)
    {
        var table = _tableOf[row];
        if (table == NoTable) return _values.Length - 1;
        return (table * FillTable.CellCount) + _tables[table].CellOf(
            _table.FreeOf(row, NodeTable.CpuResource), _table.FreeOf(row, NodeTable.MemoryResource) >> 20);
    }

    private PodSize SizeOf(PodShape pod)
    {
        var key = (Rounded(pod.CpuMilli), Rounded(pod.MemoryMib));
        if (!_sizes.TryGetValue(key, out var size)) _sizes.Add(key, size = new(pod.CpuMilli, pod.MemoryMib));
        return size;
    }

    private void RefreshNodes()
    {
        if (_nodesSeen == (_table.AttributesVersion, _table.CapacityVersion)) return;
        _nodesSeen = (_table.AttributesVersion, _table.CapacityVersion);
        var sizes = new List<(int, int)>();
        var tables = new List<FillTable>();
        var tableOf = new byte[_table.RowCount];
        _capacity = (0, 0);
        _largest = (0, 0);
        for (var row = 0; row < tableOf.Length; row++)
        {
            var cpuMilli = PodShape.Bounded(_table.AllocatableOf(row, NodeTable.CpuResource));
            var memoryMib = PodShape.Bounded(_table.AllocatableOf(row, NodeTable.MemoryResource) >> 20);
            tableOf[row] = NoTable;
            if (cpuMilli == 0 || memoryMib == 0 || _table.Gpus.IdleOf(row).Length > 0) continue;
            _capacity = (_capacity.Cpu + cpuMilli, _capacity.Memory + memoryMib);
            _largest = (Math.Max(_largest.Cpu, cpuMilli), Math.Max(_largest.Memory, memoryMib));
            var key = (Rounded(cpuMilli), Rounded(memoryMib));
            var index = sizes.IndexOf(key);
            if (index < 0 && sizes.Count < TablesMax)
            {
                index = sizes.Count;
                sizes.Add(key);
                var known = _nodeSizes.IndexOf(key);
                tables.Add(known < 0 ? new(cpuMilli, memoryMib) : _tables[known]);
            }

            tableOf[row] = (byte)(index < 0 ? TablesMax - 1 : index);
        }

        var newTables = tables.Except(_tables).ToList();
        _nodeSizes = sizes;
        _tables = tables;
        // Table indexes may have changed.
        _movesOf = null;
        _changesSeen = -1;
        _cellOf = new int[tableOf.Length];
        if (IsReady) Learn(newTables);
        else CopyValues();
        if (tableOf.AsSpan().SequenceEqual(_tableOf)) return;
        _tableOf = tableOf;
        _protected.Reset();
    }

    private void Learn(List<FillTable> tables)
    {
        _mix.Clear();
        foreach (var size in _sizes.Values)
        {
            var place = _mix.Count;
            while (place > 0 && _mix[place - 1].SeenCount < size.SeenCount) place--;
            _mix.Insert(place, size);
            if (_mix.Count > MixMax) _mix.RemoveAt(MixMax);
        }

        foreach (var table in tables) table.Learn(_mix, CpuWeight(), table.CpuMilli / _largest.Cpu);
        CopyValues();
    }

    private void CopyValues()
    {
        var length = (_tables.Count * FillTable.CellCount) + 1;
        if (_values.Length != length) _values = new int[length];
        for (var table = 0; table < _tables.Count; table++)
        {
            _tables[table].Values.CopyTo(_values.AsSpan(table * FillTable.CellCount));
        }
    }

    /// <summary>Returns the scarcity of CPU relative to memory, from 0 to 1.</summary>
    private double CpuWeight()
    {
        var cpuFree = 1.0;
        var memoryFree = 1.0;
        for (var row = 0; row < _tableOf.Length; row++)
        {
            if (_tableOf[row] == NoTable) continue;
            cpuFree += Math.Max(0, _table.FreeOf(row, NodeTable.CpuResource));
            memoryFree += Math.Max(0, _table.FreeOf(row, NodeTable.MemoryResource) >> 20);
        }

        var cpu = _requested.Cpu / cpuFree;
        var memory = _requested.Memory / memoryFree;
        return cpu + memory > 0 ? cpu / (cpu + memory) : 0.5;
    }

    private void Halve()
    {
        foreach (var size in _sizes.Values) size.SeenCount = size.SeenCount < 2 ? 0 : size.SeenCount / 2;
        _protected.Untrack(size => size is { SeenCount: 0, RunningCount: 0 });
        foreach (var (key, size) in _sizes)
        {
            if (size is { SeenCount: 0, RunningCount: 0 }) _sizes.Remove(key);
        }

        _seenCount = _sizes.Values.Sum(size => size.SeenCount);
        _requested = (_sizes.Values.Sum(size => size.SeenCount * size.CpuMilli),
            _sizes.Values.Sum(size => size.SeenCount * size.MemoryMib));
        _learnAt = _seenCount;
    }

    /// <summary>Keeps the six most significant bits, so that amounts within about 3% count as one size.</summary>
    private static int Rounded(int amount)
    {
        var digits = Math.Max(0, 26 - BitOperations.LeadingZeroCount((uint)amount));
        return amount >> digits << digits;
    }
}

/// <param name="Epoch">The version of the learned tables.</param>
/// <param name="Scarce">A bit mask of the large pod sizes whose nodes are protected.</param>
internal readonly record struct CpuPackingState(int Epoch, ulong Scarce);
