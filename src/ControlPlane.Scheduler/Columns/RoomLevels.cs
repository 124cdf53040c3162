namespace ControlPlane.Scheduler.Columns;

/// <summary>For some ninety amounts of one resource, the rows that have at least so much free: one bit a row.</summary>
/// <remarks>The levels are square numbers, so they lie close together where the requests of most pods are.</remarks>
internal sealed class RoomLevels(AmountColumn column, int wordCount)
{
    private static readonly int LevelCount = LevelOf(AmountColumn.ShortLimit) + 1;

    private readonly ulong[] _bits = new ulong[LevelCount * wordCount];

    // For each row the number of levels that have its bit.
    private readonly byte[] _heights = new byte[wordCount * 64];
    private readonly int _shift = column.Shift;

    /// <summary>False once the column rounds its amounts in another way.</summary>
    public bool IsValid => _shift == column.Shift;

    /// <summary>All rows that have an amount free, and some that have a little less.</summary>
    public ReadOnlySpan<ulong> RowsWith(long amount) =>
        _bits.AsSpan(LevelOf(column.ShortOf(amount)) * wordCount, wordCount);

    /// <summary>Takes over the free amount of a row.</summary>
    public void Follow(int row)
    {
        var (before, now) = (_heights[row], LevelOf(column.Short[row]) + 1);
        _heights[row] = (byte)now;
        var end = Math.Max(before, now) * wordCount;
        for (var at = (Math.Min(before, now) * wordCount) + (row >> 6); at < end; at += wordCount)
        {
            _bits[at] ^= 1UL << row;
        }
    }

    private static int LevelOf(int shortAmount) => (int)MathF.Sqrt(Math.Max(0, shortAmount)) >> 6;
}
