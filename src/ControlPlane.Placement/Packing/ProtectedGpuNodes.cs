using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Packing;

/// <summary>Protects nodes for pods that need several GPUs.</summary>
internal sealed class ProtectedGpuNodes(NodeTable table) : ProtectedNodes<PodShape>
{
    private IReadOnlyList<GpuRow> _rows = [];

    /// <summary>Resets the state for a new list of nodes, which are identified by their index in it.</summary>
    public void Reset(IReadOnlyList<GpuRow> rows)
    {
        _rows = rows;
        Reset(rows.Count);
    }

    protected override void RefreshNodes()
    {
        for (var index = 0; index < _rows.Count; index++) RefreshNode(index, table.VersionOf(_rows[index].Row));
    }

    protected override bool IsSmaller(PodShape pod, PodShape big) =>
        pod.GpuCount <= big.GpuCount && pod.CpuMilli <= big.CpuMilli
            && (long)pod.GpuMilli + pod.CpuMilli < (long)big.GpuMilli + big.CpuMilli;

    protected override bool CanFit(int node, PodShape big) =>
        (big.Models & _rows[node].Model) != 0 && big.FitsOn(table, _rows[node].Row);

    protected override bool CanFit(int node, PodShape big, PodShape besides)
    {
        var row = _rows[node].Row;
        return table.Gpus.IdleOf(row).Count(GpuColumn.Whole) - Math.Max(1, besides.GpuCount) >= big.GpuCount
            && table.FreeOf(row, NodeTable.CpuResource) - besides.CpuMilli >= big.CpuMilli;
    }
}

/// <summary>A node with GPUs.</summary>
/// <param name="Model">Its GPU model, as a single bit.</param>
/// <param name="ModelIndex">The index of that bit.</param>
internal readonly record struct GpuRow(int Row, uint Model, int ModelIndex);
