namespace ControlPlane.Scheduler.Columns;

/// <summary>Accesses a bitmap with one bit per row, lowest bit first.</summary>
internal static class RowBits
{
    public static bool Has(ReadOnlySpan<byte> bits, int row) => (bits[row >> 3] >> (row & 7) & 1) != 0;

    public static void Set(Span<byte> bits, int row, bool value)
    {
        var bit = (byte)(1 << (row & 7));
        bits[row >> 3] = (byte)(value ? bits[row >> 3] | bit : bits[row >> 3] & ~bit);
    }
}
