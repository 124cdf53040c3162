using System.Runtime.CompilerServices;

namespace ControlPlane.Placement.Kernels;

/// <summary>
/// A pod's requests together with the nodes' free amounts: one dimension per resource, one column element per row.
/// </summary>
/// <remarks>
/// Each amount is stored exactly and in a coarse 24-bit form, of which twice as many fit in a vector. Coarse amounts
/// are rounded down, so a row that fails the coarse test also fails the exact one.
/// </remarks>
/// <param name="free">
/// In each dimension's unit, and negative on an overcommitted node. Columns are padded to a multiple of
/// <see cref="BestFit.RowBlock"/>.
/// </param>
/// <param name="request">Not negative. It and the next two are ordered like <paramref name="free"/>.</param>
/// <param name="isExact">
/// Whether the coarse request is unrounded, in which case a row that passes the coarse test fits.
/// </param>
internal readonly ref struct Demand(ReadOnlySpan<long[]> free, ReadOnlySpan<long> request,
    ReadOnlySpan<int[]> coarseFree, ReadOnlySpan<int> coarseRequest, bool isExact)
{
    public ReadOnlySpan<long[]> Free { get; } = free;

    public ReadOnlySpan<long> Request { get; } = request;

    public ReadOnlySpan<int[]> CoarseFree { get; } = coarseFree;

    public ReadOnlySpan<int> CoarseRequest { get; } = coarseRequest;

    public bool IsExact => isExact;

    /// <summary>Returns whether a row has enough of every resource.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool Fits(int row)
    {
        for (var dimension = 0; dimension < Free.Length; dimension++)
        {
            if (Free[dimension][row] < Request[dimension]) return false;
        }

        return true;
    }

    /// <summary>
    /// Returns the sum of a row's scaled free amounts. The request is not subtracted, since it is the same for all
    /// rows.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int FreeOf(int row)
    {
        // Fast path: nearly every pod requests CPU, memory and a pod slot.
        if (CoarseFree is [var first, var second, var third]) return first[row] + second[row] + third[row];
        var sum = 0;
        foreach (var column in CoarseFree) sum += column[row];
        return sum;
    }
}
