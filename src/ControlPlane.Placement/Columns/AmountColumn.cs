using System.Numerics;
using System.Runtime.CompilerServices;

namespace ControlPlane.Placement.Columns;

/// <summary>
/// The free amount of one resource for each row, stored both exactly and as a coarse value rounded down to 24 bits.
/// </summary>
/// <remarks>Columns may be longer than the table's row count.</remarks>
internal sealed class AmountColumn
{
    // Precise enough to distinguish nodes, and small enough that the sum of 64 resources fits in 32 bits.
    private const int CoarseBits = 24;

    /// <summary>The bound of coarse amounts in both directions. It exceeds any node's capacity.</summary>
    public const int CoarseLimit = 1 << (CoarseBits + 1);

    private readonly bool _isScaled;
    private int _shift;

    /// <param name="isScaled">
    /// Whether to scale amounts to the common range. Unscaled ones barely affect the score.
    /// </param>
    public AmountColumn(int length, bool isScaled)
    {
        Exact = new long[length];
        Coarse = new int[length];
        _isScaled = isScaled;
        Scale(0);
    }

    public long[] Exact { get; private set; }

    public int[] Coarse { get; private set; }

    /// <summary>The left shift that converts an exact amount to a coarse one.</summary>
    public int Shift => _shift;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Set(int row, long amount)
    {
        Exact[row] = amount;
        Coarse[row] = CoarseOf(amount);
    }

    public void Add(int row, long change) => Set(row, Exact[row] + change);

    /// <summary>Converts an exact amount to its <see cref="Coarse"/> form.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int CoarseOf(long amount) => _shift < 0
        ? (int)Math.Clamp(amount >> -_shift, -CoarseLimit, CoarseLimit)
        : (int)Math.Clamp(amount, -(CoarseLimit >> _shift), CoarseLimit >> _shift) << _shift;

    /// <summary>Returns whether an amount converts without rounding.</summary>
    public bool IsExactlyRepresentable(long amount) => _shift >= 0 || (amount & ((1L << -_shift) - 1)) == 0;

    /// <summary>Adds rows.</summary>
    /// <param name="amount">The free amount of each new row.</param>
    public void Grow(int length, long amount)
    {
        var from = Exact.Length;
        var exact = Exact;
        var rounded = Coarse;
        Array.Resize(ref exact, length);
        Array.Resize(ref rounded, length);
        Exact = exact;
        Coarse = rounded;
        for (var row = from; row < length; row++) Set(row, amount);
    }

    /// <summary>Rescales the column so that the largest node's amount fills 24 bits.</summary>
    public void Scale(long most)
    {
        var shift = _isScaled ? CoarseBits - (64 - BitOperations.LeadingZeroCount((ulong)most)) : 0;
        if (shift == _shift) return;
        _shift = shift;
        for (var row = 0; row < Exact.Length; row++) Coarse[row] = CoarseOf(Exact[row]);
    }
}
