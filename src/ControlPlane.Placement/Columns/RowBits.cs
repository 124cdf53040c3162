using System.Numerics;
using System.Runtime.InteropServices;

namespace ControlPlane.Placement.Columns;

/// <summary>Accesses a bitmap with one bit per row, lowest bit first.</summary>
internal static class RowBits
{
    public static bool Has(ReadOnlySpan<byte> bits, int row) => (bits[row >> 3] >> (row & 7) & 1) != 0;

    public static void Set(Span<byte> bits, int row, bool value)
    {
        var bit = (byte)(1 << (row & 7));
        bits[row >> 3] = (byte)(value ? bits[row >> 3] | bit : bits[row >> 3] & ~bit);
    }

    /// <summary>Returns the first row, or -1.</summary>
    public static int First(ReadOnlySpan<byte> bits)
    {
        var index = bits.IndexOfAnyExcept((byte)0);
        return index < 0 ? -1 : (index * 8) + BitOperations.TrailingZeroCount((uint)bits[index]);
    }

    /// <summary>Returns the number of rows that both bitmaps have. Their lengths may differ.</summary>
    public static int CountCommon(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second)
    {
        var length = Math.Min(first.Length, second.Length);
        var words = MemoryMarshal.Cast<byte, ulong>(first[..length]);
        var others = MemoryMarshal.Cast<byte, ulong>(second);
        var count = 0;
        for (var i = 0; i < words.Length; i++) count += BitOperations.PopCount(words[i] & others[i]);
        for (var i = words.Length * 8; i < length; i++) count += BitOperations.PopCount((uint)(first[i] & second[i]));
        return count;
    }

    /// <summary>Clears the rows of another bitmap. The lengths may differ.</summary>
    public static void Remove(Span<byte> bits, ReadOnlySpan<byte> removed)
    {
        var length = Math.Min(bits.Length, removed.Length);
        var words = MemoryMarshal.Cast<byte, ulong>(bits[..length]);
        var others = MemoryMarshal.Cast<byte, ulong>(removed);
        for (var i = 0; i < words.Length; i++) words[i] &= ~others[i];
        for (var i = words.Length * 8; i < length; i++) bits[i] &= (byte)~removed[i];
    }
}
