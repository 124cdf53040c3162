using System.Numerics;
using System.Runtime.CompilerServices;

namespace ControlPlane.Scheduler.Columns;

/// <summary>The free amounts of one resource, one element a row: exactly, and rounded down to 24 bits.</summary>
/// <remarks>Columns may be longer than the table has rows.</remarks>
internal sealed class AmountColumn
{
    // Fine enough to tell nodes apart, and small enough that the sum over 64 resources fits into 32 bits.
    private const int ShortBits = 24;

    /// <summary>More than any node has; below zero, less than nothing.</summary>
    public const int ShortLimit = 1 << (ShortBits + 1);

    private readonly bool _isScaled;
    private int _shift;

    /// <param name="isScaled">Whether amounts are brought to the common size. Others count little beside them.</param>
    public AmountColumn(int length, bool isScaled)
    {
        (Exact, Short, _isScaled) = (new long[length], new int[length], isScaled);
        Scale(0);
    }

    public long[] Exact { get; private set; }

    public int[] Short { get; private set; }

    /// <summary>The bits by which an amount is moved to the left to become a short one.</summary>
    public int Shift => _shift;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Set(int row, long amount)
    {
        Exact[row] = amount;
        Short[row] = ShortOf(amount);
    }

    public void Add(int row, long change) => Set(row, Exact[row] + change);

    /// <summary>An amount as <see cref="Short"/> holds it.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int ShortOf(long amount) => _shift < 0
        ? (int)Math.Clamp(amount >> -_shift, -ShortLimit, ShortLimit)
        : (int)Math.Clamp(amount, -(ShortLimit >> _shift), ShortLimit >> _shift) << _shift;

    /// <summary>Whether nothing of an amount is lost by rounding.</summary>
    public bool IsWhole(long amount) => _shift >= 0 || (amount & ((1L << -_shift) - 1)) == 0;

    /// <summary>Adds rows.</summary>
    /// <param name="amount">Free on each of them.</param>
    public void Grow(int length, long amount)
    {
        var from = Exact.Length;
        var (exact, rounded) = (Exact, Short);
        Array.Resize(ref exact, length);
        Array.Resize(ref rounded, length);
        (Exact, Short) = (exact, rounded);
        for (var row = from; row < length; row++) Set(row, amount);
    }

    /// <summary>Chooses the rounding so that the most that a node has fills 24 bits.</summary>
    public void Scale(long most)
    {
        var shift = _isScaled ? ShortBits - (64 - BitOperations.LeadingZeroCount((ulong)most)) : 0;
        if (shift == _shift) return;
        _shift = shift;
        for (var row = 0; row < Exact.Length; row++) Short[row] = ShortOf(Exact[row]);
    }
}
