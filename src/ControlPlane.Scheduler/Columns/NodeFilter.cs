using ControlPlane.Scheduler.Kernels;

namespace ControlPlane.Scheduler.Columns;

/// <summary>The set of nodes that match a predicate, updated incrementally as the table changes.</summary>
public sealed class NodeFilter(NodeTable table, Func<NodeFacts, bool> holds)
{
    private byte[] _rows = [];
    private int _factsSeen = -1;

    /// <summary>Returns the matching rows as a bitmap.</summary>
    internal ReadOnlySpan<byte> Rows()
    {
        if (_factsSeen == table.FactsVersion) return _rows;
        var needed = BestFit.Padded(table.RowCount) / 8;
        if (_rows.Length < needed) Array.Resize(ref _rows, needed * 2);
        foreach (var row in table.Unseen(ref _factsSeen))
        {
            RowBits.Set(_rows, row, table.FactsOf(row) is { } facts && holds(facts));
        }

        return _rows;
    }
}
