namespace ControlPlane.Placement.Columns;

/// <summary>An allocation-free sequence of rows: either a list or all rows. Valid until the table changes.</summary>
/// <param name="listed">The rows, possibly with duplicates.</param>
/// <param name="allCount">If not -1, enumerates all rows below this number instead.</param>
internal readonly ref struct RowSequence(ReadOnlySpan<int> listed, int allCount)
{
    private readonly ReadOnlySpan<int> _listed = listed;

    public Enumerator GetEnumerator() => new(_listed, allCount);

    internal ref struct Enumerator(ReadOnlySpan<int> listed, int allCount)
    {
        private readonly ReadOnlySpan<int> _listed = listed;
        private int _index = -1;

        public readonly int Current => allCount >= 0 ? _index : _listed[_index];

        public bool MoveNext() => ++_index < (allCount >= 0 ? allCount : _listed.Length);
    }
}
