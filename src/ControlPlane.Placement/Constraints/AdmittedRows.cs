using System.Runtime.CompilerServices;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Kernels;

namespace ControlPlane.Placement.Constraints;

/// <summary>
/// The nodes that satisfy a set of constraints. Pod classes that differ only in their requests share an instance, so a
/// new pod size needs no label or taint evaluation.
/// </summary>
internal sealed class AdmittedRows(PlacementConstraints constraints)
{
    // Keyed by identity, and retained while both the table and the constraints are alive.
    private static readonly ConditionalWeakTable<NodeTable, ConditionalWeakTable<PlacementConstraints, AdmittedRows>>
        Cache = [];

    private byte[] _eligible = [];
    private byte[] _preferred = [];
    private int _attributesSeen = -1;

    /// <summary>A bitmap of the nodes that satisfy the constraints.</summary>
    public ReadOnlySpan<byte> Eligible => _eligible;

    /// <summary>
    /// A bitmap of the eligible nodes that the pod has no reason to avoid, such as a PreferNoSchedule taint.
    /// </summary>
    public ReadOnlySpan<byte> Preferred => _preferred;

    /// <summary>The number of rows that are eligible but not preferred.</summary>
    public int AvoidedCount { get; private set; }

    public static AdmittedRows Of(NodeTable table, PlacementConstraints constraints) =>
        Cache.GetOrCreateValue(table).GetOrAdd(constraints, static asked => new(asked));

    /// <summary>Re-evaluates the nodes that have changed.</summary>
    public void Refresh(NodeTable table)
    {
        if (_attributesSeen == table.AttributesVersion) return;
        var needed = BestFit.Padded(table.RowCount) / 8;
        if (_eligible.Length < needed)
        {
            Array.Resize(ref _eligible, needed * 2);
            Array.Resize(ref _preferred, needed * 2);
        }

        foreach (var row in table.ChangedAttributes(ref _attributesSeen)) Evaluate(table, row);
    }

    private void Evaluate(NodeTable table, int row)
    {
        var facts = table.AttributesOf(row);
        var isEligible = facts is not null && constraints.RejectionReason(facts) is null;
        var isPreferred = isEligible && !constraints.Avoids(facts!);
        var wasAvoided = RowBits.Has(_eligible, row) && !RowBits.Has(_preferred, row);
        RowBits.Set(_eligible, row, isEligible);
        RowBits.Set(_preferred, row, isPreferred);
        AvoidedCount += (isEligible && !isPreferred ? 1 : 0) - (wasAvoided ? 1 : 0);
    }
}
