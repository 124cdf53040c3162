using ControlPlane.Placement.Kernels;

namespace ControlPlane.Placement.Columns;

/// <summary>The set of nodes that match a predicate, updated incrementally as the table changes.</summary>
public sealed class NodeFilter(NodeTable table, Func<NodeAttributes, bool> predicate)
{
    private byte[] _rows = [];
    private int _attributesSeen = -1;

    /// <summary>Returns the matching rows as a bitmap.</summary>
    internal ReadOnlySpan<byte> Rows()
    {
        if (_attributesSeen == table.AttributesVersion) return _rows;
        var needed = BestFit.Padded(table.RowCount) / 8;
        if (_rows.Length < needed) Array.Resize(ref _rows, needed * 2);
        foreach (var row in table.ChangedAttributes(ref _attributesSeen))
        {
            RowBits.Set(_rows, row, table.AttributesOf(row) is { } facts && predicate(facts));
        }

        return _rows;
    }
}
