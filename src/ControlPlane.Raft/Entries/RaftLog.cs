using ControlPlane.Raft.Membership;

namespace ControlPlane.Raft.Entries;

/// <summary>The entries after the compaction point.</summary>
/// <remarks>Of an evicted command, only the term and the size are in memory. The driver's log has the rest.</remarks>
internal sealed class RaftLog
{
    private readonly List<Slot> _entries = [];

    // Configurations in ascending order of the index at which they take effect. The first applies at the base.
    // Truncated and compacted together with the entries.
    private readonly List<(LogIndex Index, Configuration Configuration)> _configurations = [];

    // The size of the applied entries after EvictedTo.
    private long _cachedBytes;

    public RaftLog(LogIndex baseIndex, Term baseTerm, Configuration configuration)
    {
        Base = EvictedTo = baseIndex;
        BaseTerm = baseTerm;
        _configurations.Add((baseIndex, configuration));
    }

    /// <summary>The last compacted index. Its term is retained, but not its entry.</summary>
    public LogIndex Base { get; private set; }

    public Term BaseTerm { get; private set; }

    /// <summary>All entries after this index are in memory. At least <see cref="Base"/>.</summary>
    public LogIndex EvictedTo { get; private set; }

    public LogIndex LastIndex => new(Base.Value + (ulong)_entries.Count);

    public Term LastTerm => _entries.Count == 0 ? BaseTerm : _entries[^1].Term;

    /// <summary>Total size of the entries, including evicted ones, in bytes.</summary>
    public long SizeBytes { get; private set; }

    /// <summary>The latest configuration in the log, committed or not (Raft §6).</summary>
    public Configuration Configuration => _configurations[^1].Configuration;

    /// <summary>The index at which <see cref="Configuration"/> took effect.</summary>
    public LogIndex ConfigurationIndex => _configurations[^1].Index;

    public Entry this[LogIndex index] =>
        Find(index) ?? throw new InvariantViolationException($"entry {index} is evicted");

    /// <summary>Returns an uncompacted entry, or null if it is an evicted command.</summary>
    public Entry? Find(LogIndex index) => _entries[PositionOf(index)].Entry;

    /// <summary>Returns the term of an entry, or null if the index is compacted or past the end.</summary>
    public Term? TermAt(LogIndex index)
    {
        if (index == Base) return BaseTerm;
        if (index < Base || index > LastIndex) return null;
        return _entries[PositionOf(index)].Term;
    }

    /// <summary>Returns the configuration in effect at an uncompacted index.</summary>
    public Configuration ConfigurationAt(LogIndex index)
    {
        Invariant.That(index >= Base);
        return _configurations.FindLast(held => held.Index <= index).Configuration;
    }

    /// <summary>
    /// Returns the configuration in effect at an index and all later ones. For the commit index, these are all that may
    /// be in effect in the cluster.
    /// </summary>
    public IEnumerable<Configuration> ConfigurationsFrom(LogIndex index)
    {
        var first = _configurations.FindLastIndex(held => held.Index <= index);
        return _configurations.Skip(Math.Max(first, 0)).Select(held => held.Configuration);
    }

    /// <summary>
    /// Returns true if a log with this last term and index is at least as up-to-date as this log (Raft §5.4.1).
    /// </summary>
    public bool IsUpToDate(Term lastTerm, LogIndex lastIndex) =>
        lastTerm > LastTerm || (lastTerm == LastTerm && lastIndex >= LastIndex);

    public void Append(Entry entry)
    {
        Invariant.That(entry.Index == LastIndex.Next);
        Invariant.That(entry.Term >= LastTerm);
        _entries.Add(new Slot(entry.Term, entry.SizeBytes, entry));
        SizeBytes += entry.SizeBytes;
        if (entry.Kind == EntryKind.Configuration) _configurations.Add((entry.Index, entry.Configuration!));
    }

    /// <summary>
    /// Removes the entry at <paramref name="index"/> and all later ones, including their configurations.
    /// </summary>
    public void TruncateFrom(LogIndex index)
    {
        Invariant.That(index > Base);
        if (index > LastIndex) return;
        Remove((int)(index.Value - Base.Value - 1), (int)(LastIndex.Value - index.Value + 1));
        _configurations.RemoveAll(held => held.Index >= index && held.Index > Base);
    }

    /// <summary>Evicts the oldest applied entries beyond the limit. Call it for each applied entry, in order.</summary>
    public void OnApplied(Entry entry, long cachedBytesMax)
    {
        _cachedBytes += entry.SizeBytes;
        while (_cachedBytes > cachedBytesMax) EvictNext();
    }

    /// <summary>Discards entries up to and including <paramref name="index"/>.</summary>
    public void CompactTo(LogIndex index)
    {
        if (index <= Base) return;
        var term = TermAt(index);
        Invariant.That(term is not null);
        var configuration = ConfigurationAt(index);
        while (EvictedTo < index) EvictNext();
        Remove(0, (int)(index.Value - Base.Value));
        _configurations.RemoveAll(held => held.Index <= index);
        _configurations.Insert(0, (index, configuration));
        Base = index;
        BaseTerm = term.Value;
    }

    /// <summary>Discards all entries and restarts the log after a snapshot.</summary>
    public void ResetTo(SnapshotMetadata snapshot)
    {
        _entries.Clear();
        SizeBytes = 0;
        _cachedBytes = 0;
        EvictedTo = snapshot.Index;
        _configurations.Clear();
        _configurations.Add((snapshot.Index, snapshot.Configuration));
        Base = snapshot.Index;
        BaseTerm = snapshot.Term;
    }

    private int PositionOf(LogIndex index)
    {
        Invariant.That(index > Base && index <= LastIndex);
        return (int)(index.Value - Base.Value - 1);
    }

    private void EvictNext()
    {
        EvictedTo = EvictedTo.Next;
        var position = PositionOf(EvictedTo);
        var slot = _entries[position];
        _cachedBytes -= slot.SizeBytes;
        if (slot.Entry!.Kind == EntryKind.Command) _entries[position] = slot with { Entry = null };
    }

    private void Remove(int start, int count)
    {
        for (var i = start; i < start + count; i++) SizeBytes -= _entries[i].SizeBytes;
        _entries.RemoveRange(start, count);
    }

    /// <summary>
    /// Returns entries starting at <paramref name="from"/>, up to the size limit. Returns at least one if any exists.
    /// </summary>
    public IReadOnlyList<Entry> Slice(LogIndex from, LogIndex through, int sizeBytesMax)
    {
        if (from > through) return [];
        var entries = new Entry[CountWithin(from, through, sizeBytesMax)];
        for (var i = 0; i < entries.Length; i++) entries[i] = this[new LogIndex(from.Value + (ulong)i)];
        return entries;
    }

    /// <summary>Returns the length of a <see cref="Slice"/>. The entries may be evicted.</summary>
    public int CountWithin(LogIndex from, LogIndex through, int sizeBytesMax)
    {
        var start = (int)(from.Value - Base.Value - 1);
        var end = start;
        var last = (int)(through.Value - Base.Value - 1);
        long sizeBytes = 0;
        while (end <= last)
        {
            sizeBytes += _entries[end].SizeBytes;
            if (end > start && sizeBytes > sizeBytesMax) break;
            end++;
        }

        return end - start;
    }

    /// <summary>
    /// Returns the greatest index at or below <paramref name="index"/> whose term is at most <paramref name="term"/>.
    /// This skips a whole conflicting term in one round trip (Raft §5.3). The search stops at the base.
    /// </summary>
    public (LogIndex Index, Term Term) FindConflictByTerm(LogIndex index, Term term)
    {
        var candidate = index > LastIndex ? LastIndex : index;
        while (candidate > Base && _entries[PositionOf(candidate)].Term > term) candidate = new(candidate.Value - 1);
        return candidate >= Base ? (candidate, TermAt(candidate)!.Value) : (candidate, Term.Zero);
    }

    private readonly record struct Slot(Term Term, int SizeBytes, Entry? Entry);
}
