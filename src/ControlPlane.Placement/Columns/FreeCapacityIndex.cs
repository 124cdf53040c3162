namespace ControlPlane.Placement.Columns;

/// <summary>
/// A bitmap index over one resource: for each of about 90 thresholds, the rows with at least that much free.
/// </summary>
/// <remarks>The thresholds grow quadratically, so they are densest where most requests fall.</remarks>
internal sealed class FreeCapacityIndex(AmountColumn column, int wordCount)
{
    private static readonly int LevelCount = LevelOf(AmountColumn.CoarseLimit) + 1;

    private readonly ulong[] _bits = new ulong[LevelCount * wordCount];

    // For each row, the number of thresholds whose bitmap includes it.
    private readonly byte[] _heights = new byte[wordCount * 64];
    private readonly int _shift = column.Shift;

    /// <summary>False once the column has been rescaled.</summary>
    public bool IsValid => _shift == column.Shift;

    /// <summary>Returns all rows with the amount free, plus some with slightly less.</summary>
    public ReadOnlySpan<ulong> RowsWith(long amount) =>
        _bits.AsSpan(LevelOf(column.CoarseOf(amount)) * wordCount, wordCount);

    /// <summary>Updates the index for a row's current free amount.</summary>
    public void Update(int row)
    {
        var before = _heights[row];
        var now = LevelOf(column.Coarse[row]) + 1;
        _heights[row] = (byte)now;
        var end = Math.Max(before, now) * wordCount;
        for (var at = (Math.Min(before, now) * wordCount) + (row >> 6); at < end; at += wordCount)
        {
            _bits[at] ^= 1UL << row;
        }
    }

    private static int LevelOf(int coarseAmount) => (int)MathF.Sqrt(Math.Max(0, coarseAmount)) >> 6;
}
