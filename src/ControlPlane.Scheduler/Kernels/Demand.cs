using System.Runtime.CompilerServices;

namespace ControlPlane.Scheduler.Kernels;

/// <summary>The amounts that a pod asks for, beside those that the nodes have free: one dimension for each resource,
/// one element of a column for each row.</summary>
/// <remarks>Each amount is there twice: exactly, and in 24 bits, of which a vector holds twice as many. The short ones
/// are rounded down, so a row that has too little by them has too little.</remarks>
/// <param name="free">In the dimension's unit; may be negative where a node is overcommitted. Columns are at least as
/// long as the rows, rounded up to <see cref="BestFit.RowBlock"/>.</param>
/// <param name="request">≥ 0, same order as <paramref name="free"/>, like the next two.</param>
/// <param name="isExact">Whether the short amounts of the request are not rounded. Then a row that has enough by them
/// has enough.</param>
internal readonly ref struct Demand(ReadOnlySpan<long[]> free, ReadOnlySpan<long> request,
    ReadOnlySpan<int[]> shortFree, ReadOnlySpan<int> shortRequest, bool isExact)
{
    public ReadOnlySpan<long[]> Free { get; } = free;

    public ReadOnlySpan<long> Request { get; } = request;

    public ReadOnlySpan<int[]> ShortFree { get; } = shortFree;

    public ReadOnlySpan<int> ShortRequest { get; } = shortRequest;

    public bool IsExact => isExact;

    /// <summary>Whether a row has enough of everything.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool Fits(int row)
    {
        for (var dimension = 0; dimension < Free.Length; dimension++)
        {
            if (Free[dimension][row] < Request[dimension]) return false;
        }

        return true;
    }

    /// <summary>The free amounts of a row, brought to a common size and added. What the pod takes of them is the same
    /// everywhere.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int FreeOf(int row)
    {
        // Nearly every pod asks for CPU, memory and a place among the pods.
        if (ShortFree is [var first, var second, var third]) return first[row] + second[row] + third[row];
        var sum = 0;
        foreach (var column in ShortFree) sum += column[row];
        return sum;
    }
}
