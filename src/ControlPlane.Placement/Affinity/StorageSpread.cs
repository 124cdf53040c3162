using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Affinity;

/// <summary>Prefers the nodes with the least claimed storage, for a pod that gets new local volumes.</summary>
/// <param name="Unbound">The pods of that kind that have a node, and whose claims do not name it yet.</param>
/// <param name="SizeBytes">What the pod claims. Each of those pods is taken to claim as much.</param>
/// <param name="ClaimedBytesOn">Returns the total of the claims that name a row's node.</param>
public sealed record StorageSpread(PodSet Unbound, long SizeBytes, Func<int, double> ClaimedBytesOn)
{
    /// <summary>Clears all rows except the preferred ones. At least one remains, if there was any.</summary>
    internal void RetainBest(Span<byte> rows, int rowCount)
    {
        var least = double.PositiveInfinity;
        for (var row = 0; row < rowCount; row++)
        {
            if (RowBits.Has(rows, row)) least = Math.Min(least, TotalOn(row));
        }

        for (var row = 0; row < rowCount; row++)
        {
            if (RowBits.Has(rows, row) && TotalOn(row) > least) RowBits.Set(rows, row, false);
        }
    }

    private double TotalOn(int row) => ClaimedBytesOn(row) + ((double)Unbound.CountOn(row) * SizeBytes);
}
