using System.Numerics;

namespace ControlPlane.Placement.Columns;

/// <summary>Tracks the individual GPUs of each node. A pod uses either a fraction of one GPU or whole GPUs.</summary>
internal sealed class GpuColumn
{
    /// <summary>One GPU, in milli-GPUs.</summary>
    public const int Whole = 1000;

    // The idle milli-GPUs of each GPU. Negative if a GPU was removed while a pod still uses it.
    private int[][] _idle = [];

    /// <summary>Incremented whenever a node's GPU count changes.</summary>
    public int Version { get; private set; }

    /// <summary>Returns the idle milli-GPUs of each GPU in a row.</summary>
    public ReadOnlySpan<int> IdleOf(int row) => row < _idle.Length ? _idle[row] : [];

    /// <summary>
    /// Returns the most that one pod can get on a row: the largest share of a single GPU for a fractional request,
    /// otherwise all fully idle GPUs.
    /// </summary>
    public long UsableOf(int row, long amount) => UsableOf(IdleOf(row), amount);

    /// <param name="idleOf">The idle milli-GPUs of each GPU.</param>
    /// <param name="amount">The pod's request.</param>
    public static long UsableOf(ReadOnlySpan<int> idleOf, long amount)
    {
        var most = 0;
        var wholeCount = 0;
        foreach (var idle in idleOf)
        {
            most = Math.Max(most, idle);
            if (idle == Whole) wholeCount++;
        }

        return amount < Whole ? most : (long)wholeCount * Whole;
    }

    /// <summary>
    /// Clears the bits of rows whose individual GPUs cannot fit the request, even if their total could.
    /// </summary>
    /// <param name="rows">A row bitmap, lowest bit first.</param>
    public void Filter(long amount, Span<byte> rows, int rowCount)
    {
        for (var row = 0; row < rowCount; row++)
        {
            if (RowBits.Has(rows, row) && UsableOf(row, amount) < amount) RowBits.Set(rows, row, false);
        }
    }

    /// <summary>Changes a node's GPU count, keeping existing allocations.</summary>
    public void Resize(int row, long from, long to)
    {
        var before = CountOf(from);
        var after = CountOf(to);
        if (before != after) Version++;
        EnsureLength(row, after);
        for (var gpu = before; gpu < after; gpu++) _idle[row][gpu] += Whole;
        for (var gpu = after; gpu < before; gpu++) _idle[row][gpu] -= Whole;
    }

    /// <summary>Removes a node's GPUs and their allocations.</summary>
    public void Clear(int row)
    {
        if (row >= _idle.Length || _idle[row].Length == 0) return;
        _idle[row] = [];
        Version++;
    }

    /// <summary>Allocates a fraction of one GPU, or whole GPUs.</summary>
    /// <param name="gpus">
    /// The GPUs to use. If their count does not match the request, picks the fullest GPU that fits a fraction, or the
    /// first idle ones.
    /// </param>
    /// <returns>The allocated GPUs.</returns>
    public GpuSet Allocate(int row, long amount, GpuSet gpus)
    {
        if (gpus.Count != Math.Max(1, CountOf(amount))) gpus = Choose(row, amount);
        Change(row, amount, gpus, -1);
        return gpus;
    }

    public void Release(int row, long amount, GpuSet gpus) => Change(row, amount, gpus, 1);

    private static int CountOf(long amount) => (int)Math.Min(amount / Whole, GpuSet.CountMax);

    /// <summary>
    /// Picks GPUs for a request. If none has enough capacity, overcommits the emptiest, expecting other pods to leave.
    /// </summary>
    private GpuSet Choose(int row, long amount)
    {
        var wanted = Math.Max(1, CountOf(amount));
        EnsureLength(row, wanted);
        var part = (int)Math.Min(amount, Whole);
        var bits = 0UL;
        for (; wanted > 0; wanted--)
        {
            var best = -1;
            for (var gpu = 0; gpu < _idle[row].Length; gpu++)
            {
                if ((bits >> gpu & 1) == 0 && (best < 0 || IsBetter(_idle[row][gpu], _idle[row][best]))) best = gpu;
            }

            bits |= 1UL << best;
        }

        return new(bits);

        bool IsBetter(int idle, int known) => known < part ? idle > known : idle >= part && idle < known;
    }

    private void Change(int row, long amount, GpuSet gpus, int sign)
    {
        EnsureLength(row, GpuSet.CountMax - BitOperations.LeadingZeroCount(gpus.Bits));
        Change(_idle[row], amount, gpus, sign);
    }

    /// <summary>Applies a pod's GPU usage to idle amounts.</summary>
    /// <param name="sign">1 to release, −1 to allocate.</param>
    public static void Change(Span<int> idle, long amount, GpuSet gpus, int sign)
    {
        for (var bits = gpus.Bits; bits != 0; bits &= bits - 1)
        {
            idle[BitOperations.TrailingZeroCount(bits)] += sign * (int)Math.Min(amount, Whole);
        }
    }

    private void EnsureLength(int row, int gpuCount)
    {
        if (row >= _idle.Length)
        {
            var from = _idle.Length;
            Array.Resize(ref _idle, Math.Max(64, row * 2));
            Array.Fill(_idle, [], from, _idle.Length - from);
        }

        if (_idle[row].Length < gpuCount) Array.Resize(ref _idle[row], gpuCount);
    }
}
