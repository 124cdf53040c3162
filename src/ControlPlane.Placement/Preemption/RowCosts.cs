using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Preemption;

/// <summary>The cost of preempting on one node.</summary>
/// <param name="Version">The row's version at the time, or 0 if it has not been evaluated.</param>
/// <param name="Rank">Lower is cheaper.</param>
/// <param name="Age">The age of the oldest victim, or the highest value on a node with a reservation.</param>
internal readonly record struct RowCost(int Version, Int128 Rank, long Age)
{
    public static Int128 Infeasible => Int128.MaxValue;
}

/// <summary>
/// One pod's cost on each node. It keeps the cheapest row of each block, so a search reads only the changed blocks.
/// </summary>
internal sealed class RowCosts(int rowCount)
{
    private const int BlockRows = 128;

    private readonly RowCost[] _costs = new RowCost[rowCount];

    // Null for a block that must be scanned, and -1 for one without a feasible row.
    private readonly int?[] _cheapestInBlock = new int?[(rowCount + BlockRows - 1) / BlockRows];

    // The inputs of each block's last scan.
    private readonly int[] _versions = new int[rowCount];
    private byte[] _rows = [];

    public RowCost this[int row]
    {
        get => _costs[row];
        set
        {
            _costs[row] = value;
            _cheapestInBlock[row / BlockRows] = null;
        }
    }

    public void Clear()
    {
        Array.Clear(_costs);
        Array.Clear(_cheapestInBlock);
    }

    /// <summary>Returns the first row with the lowest rank and then age, or -1 if none is feasible.</summary>
    /// <param name="rows">A bitmap of the candidates, which must not change afterward.</param>
    /// <param name="evaluate">Called for each candidate whose version has changed.</param>
    public int CheapestOf(byte[] rows, ReadOnlySpan<int> versions, Func<int, RowCost> evaluate)
    {
        if (!rows.AsSpan().SequenceEqual(_rows)) Array.Clear(_cheapestInBlock);
        _rows = rows;
        var best = -1;
        for (var block = 0; block < _cheapestInBlock.Length; block++)
        {
            var start = block * BlockRows;
            var current = versions.Slice(start, Math.Min(BlockRows, _costs.Length - start));
            var scanned = _versions.AsSpan(start, current.Length);
            if (_cheapestInBlock[block] is not { } row || !current.SequenceEqual(scanned))
            {
                current.CopyTo(scanned);
                row = Scan(start, start + current.Length, evaluate);
                _cheapestInBlock[block] = row;
            }

            if (row >= 0 && IsCheaper(row, best)) best = row;
        }

        return best;
    }

    private int Scan(int start, int end, Func<int, RowCost> evaluate)
    {
        var best = -1;
        for (var row = start; row < end; row++)
        {
            if (!RowBits.Has(_rows, row)) continue;
            if (_costs[row].Version != _versions[row]) _costs[row] = evaluate(row);
            if (IsCheaper(row, best)) best = row;
        }

        return best;
    }

    private bool IsCheaper(int row, int best)
    {
        ref readonly var cost = ref _costs[row];
        if (best < 0) return cost.Rank != RowCost.Infeasible;
        ref readonly var least = ref _costs[best];
        return cost.Rank == least.Rank ? cost.Age < least.Age : cost.Rank < least.Rank;
    }
}
