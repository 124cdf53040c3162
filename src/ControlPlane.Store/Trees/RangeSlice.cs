namespace ControlPlane.Store.Trees;

/// <summary>
/// The records of a key range at one revision, as the O(log n) subtrees that cover it. Immutable. Unlike a view, it
/// keeps neither other keys nor history in memory.
/// </summary>
public sealed class RangeSlice
{
    // Tree nodes, and single records at both edges, in descending key order.
    private readonly List<object> _parts = [];

    /// <param name="end">Empty means "to the last key".</param>
    internal RangeSlice(RecordTree tree, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end)
    {
        if (tree.Root is { } root) Cover(root, tree.Rank(start), end.IsEmpty ? tree.Count : tree.Rank(end));
        _parts.Reverse();
    }

    public static RangeSlice Empty { get; } = new(default, [], []);

    /// <summary>The highest mod revision, or 0 if the range is empty.</summary>
    internal long ModifiedMax => _parts.Count == 0 ? 0 : _parts.Max(ModifiedMaxOf);

    /// <summary>
    /// Enumerates the keys whose records differ from those of any other slice, in key order. Shared subtrees are
    /// skipped, so each costs O(log n). After a snapshot was restored, all records differ.
    /// </summary>
    public IEnumerable<(Record? Before, Record? After)> ChangesFrom(RangeSlice other)
    {
        var before = new Stack<object>(other._parts);
        var after = new Stack<object>(_parts);
        while (before.Count > 0 || after.Count > 0)
        {
            before.TryPeek(out var left);
            after.TryPeek(out var right);
            if (ReferenceEquals(left, right))
            {
                before.Pop();
                after.Pop();
                continue;
            }

            // Only the parts that start at the lowest key take part in this step.
            var order = CompareFirstKeys(left, right);
            if (order > 0) left = null;
            if (order < 0) right = null;
            if (left is TreeNode || right is TreeNode)
            {
                // The larger subtree may contain the smaller one, which is then skipped as shared.
                Expand(SubtreeSizeOf(left) >= SubtreeSizeOf(right) ? before : after);
                continue;
            }

            if (left is not null) before.Pop();
            if (right is not null) after.Pop();
            yield return ((Record?)left, (Record?)right);
        }

        static int SubtreeSizeOf(object? part) => (part as TreeNode)?.Count ?? 0;
    }

    // A side that has ended sorts last.
    private static int CompareFirstKeys(object? left, object? right)
    {
        if (left is null) return 1;
        if (right is null) return -1;
        return KeyOf(left).SequenceCompareTo(KeyOf(right));
    }

    private static ReadOnlySpan<byte> KeyOf(object part) =>
        part is TreeNode node ? node.FirstKey.Span : ((Record)part).Key.Span;

    private static ReadOnlySpan<object> PartsOf(TreeNode node) => node is Branch branch
        ? ReadOnlySpan<object>.CastUp(branch.Children) : ReadOnlySpan<object>.CastUp(((Leaf)node).Records);

    private static void Expand(Stack<object> pending)
    {
        var parts = PartsOf((TreeNode)pending.Pop());
        for (var i = parts.Length - 1; i >= 0; i--) pending.Push(parts[i]);
    }

    private static long ModifiedMaxOf(object part)
    {
        if (part is not TreeNode node) return ((Record)part).Modified.Value;
        if (node.ModifiedMax > 0) return node.ModifiedMax;
        var max = 0L;
        foreach (var inner in PartsOf(node)) max = Math.Max(max, ModifiedMaxOf(inner));
        return node.ModifiedMax = max;
    }

    // Adds the records whose positions in the node are in [start, end).
    private void Cover(TreeNode node, int start, int end)
    {
        foreach (var part in PartsOf(node))
        {
            var count = (part as TreeNode)?.Count ?? 1;
            if (start <= 0 && end >= count) _parts.Add(part);
            else if (start < count && end > 0) Cover((TreeNode)part, start, end);
            start -= count;
            end -= count;
        }
    }
}
