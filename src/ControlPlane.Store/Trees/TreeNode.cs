namespace ControlPlane.Store.Trees;

/// <summary>A node of the persistent B+tree. Immutable, never empty, and shared by all trees that contain it.</summary>
/// <param name="firstKey">The lowest key in the subtree.</param>
/// <param name="count">The number of records in the subtree.</param>
internal abstract class TreeNode(ReadOnlyMemory<byte> firstKey, int count)
{
    /// <summary>
    /// The maximum fanout. With 32 pointers, a path copy in a tree of 200,000 keys is 4 nodes (about 1.2 KB), and a
    /// leaf is half a page.
    /// </summary>
    public const int WidthMax = 32;

    /// <summary>
    /// A node with fewer slots is merged with a sibling. A quarter instead of a half, so that a put after a delete does
    /// not split it again.
    /// </summary>
    public const int WidthMin = WidthMax / 4;

    /// <summary>
    /// The lowest key in the subtree. Used instead of separator keys, which would keep the bytes of replaced or deleted
    /// records alive.
    /// </summary>
    public readonly ReadOnlyMemory<byte> FirstKey = firstKey;

    public readonly int Count = count;

    /// <summary>The highest mod revision in the subtree, or 0 until <see cref="RangeSlice"/> needs it.</summary>
    public long ModifiedMax { get; set; }

    /// <summary>The number of slots in use: records in a leaf, children in a branch.</summary>
    public abstract int Width { get; }

    public abstract Record? Find(ReadOnlySpan<byte> key);

    /// <summary>Returns the lowest key at or above <paramref name="start"/>, or null.</summary>
    public abstract ReadOnlyMemory<byte>? KeyFrom(ReadOnlySpan<byte> start);

    /// <summary>Returns the number of records in the subtree whose key is less than <paramref name="key"/>.</summary>
    public abstract int Rank(ReadOnlySpan<byte> key);

    /// <param name="previous">The replaced record, or null.</param>
    /// <param name="right">The right half if the node was split, or null.</param>
    public abstract TreeNode Put(Record record, out Record? previous, out TreeNode? right);

    /// <param name="removed">The removed record, or null.</param>
    /// <returns>This node if the key is absent, or null if its last record was removed.</returns>
    public abstract TreeNode? Remove(ReadOnlySpan<byte> key, out Record? removed);

    /// <summary>
    /// Merges this node with its right sibling, or rebalances both evenly if one node would overflow. The sibling has
    /// the same type, because all leaves have equal depth.
    /// </summary>
    public abstract (TreeNode Left, TreeNode? Right) MergeWith(TreeNode neighbor);
}
