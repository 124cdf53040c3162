using ControlPlane.Store.Histories;
using ControlPlane.Store.Leases;
using ControlPlane.Store.Trees;
using ControlPlane.Store.Watches;

namespace ControlPlane.Store.States;

/// <summary>
/// An immutable view of the store at one revision. Any thread can read it while later revisions are written.
/// </summary>
/// <remarks>
/// A view keeps its state in memory, so hold it only for the duration of a request. Archived history that is
/// unreadable, or that the store has since discarded, is reported as compacted.
/// </remarks>
public sealed class StoreView
{
    private readonly RecordTree _tree;
    private readonly HistoryView _history;
    private readonly LeaseTable _leases;
    private readonly ulong _recordSum;
    private readonly StoreLimits _limits;

    internal StoreView(
        Revision revision, Revision compactionFloor, RecordTree tree, LeaseTable leases, HistoryView history,
        ulong recordSum,
        long liveBytes, StoreLimits limits)
    {
        Revision = revision;
        CompactionFloor = compactionFloor;
        _tree = tree;
        _leases = leases;
        _history = history;
        _recordSum = recordSum;
        LiveBytes = liveBytes;
        _limits = limits;
    }

    /// <summary>The revision of this view.</summary>
    public Revision Revision { get; }

    /// <summary>
    /// The revision up to which this member has discarded history. It rises with <see cref="CompactionFloor"/>, when
    /// history exceeds its size limit, and when a snapshot is restored.
    /// </summary>
    public Revision Floor => _history.Floor;

    /// <summary>
    /// The first revision that can be watched: the floor itself after a compaction, or the next revision if history was
    /// dropped or starts at a snapshot.
    /// </summary>
    public Revision OldestChange => _history.ChangesFloor.Next;

    /// <summary>
    /// The revision of the last committed <c>Compact</c>. Equal on all members at the same applied index.
    /// </summary>
    public Revision CompactionFloor { get; }

    /// <summary>The number of keys.</summary>
    public long KeyCount => _tree.Count;

    /// <summary>
    /// A hash of all records and the revision. Equal on members with the same state at the same revision, regardless of
    /// their history. Excludes leases without keys, because a grant creates no revision.
    /// </summary>
    public ulong StateHash => StateHashing.OfState(_recordSum, Revision);

    public ulong StateHashWith(HashAdjustment change) => StateHashing.OfState(_recordSum + change.Sum, Revision);

    /// <summary>The state other than records and history, as stored in a snapshot's head.</summary>
    public StoreHead Head => new(Revision, CompactionFloor)
    {
        Leases = [.. _leases.Leases],
        LeaseRenewals = _leases.Renewals,
        QuotaBytes = QuotaBytes,
        CountsOverhead = _limits.CountsOverhead,
        Alarms = [.. Alarms],
    };

    /// <summary>
    /// The bytes that count against the quota: all keys and values, plus the per-key and per-lease overhead after
    /// <see cref="StoreState.CountOverhead"/>. A view from <see cref="At"/> inherits this value, the quota and the
    /// alarms from its source view.
    /// </summary>
    public long LiveBytes { get; }

    /// <summary>The quota. Transactions that would grow <see cref="LiveBytes"/> beyond it are rejected.</summary>
    public long QuotaBytes => _limits.QuotaBytes;

    /// <summary>The cluster's active alarms, ordered by member.</summary>
    public IReadOnlyCollection<Alarm> Alarms => _limits.Alarms;

    /// <summary>
    /// <see cref="StateHash"/> combined with the leases, the quota and the alarms. Equal on members that have applied
    /// the same commands.
    /// </summary>
    public ulong FullStateHash => StateHashing.OfWhole(
        StateHash, _leases.Sum, _leases.Renewals, CompactionFloor, _limits.QuotaBytes, _limits.CountsOverhead,
        _limits.Alarms);

    /// <summary>The leases, ordered by ID. A view from <see cref="At"/> inherits them from its source view.</summary>
    public IEnumerable<Lease> Leases => _leases.Leases;

    /// <summary>Returns the lease, or null if it does not exist.</summary>
    public Lease? GetLease(LeaseId id) => _leases.Find(id);

    /// <summary>Returns the records attached to a lease, in key order. Empty if the lease does not exist.</summary>
    public IEnumerable<Record> KeysUnder(LeaseId id) => _leases.KeysOf(id).Range(ReadOnlyMemory<byte>.Empty, null);

    /// <summary>Returns the record for <paramref name="key"/>, or null if it does not exist.</summary>
    public Record? Get(ReadOnlySpan<byte> key) => _tree.Find(key);

    /// <summary>
    /// Lazily enumerates the records with <c>start ≤ key &lt; end</c> in key order. A null <paramref name="end"/> means
    /// "to the last key".
    /// </summary>
    public IEnumerable<Record> Range(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte>? end) => _tree.Range(start, end);

    /// <summary>Returns [start, end) in O(log n), to compare it with another revision later.</summary>
    public RangeSlice Slice(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end) => new(_tree, start, end);

    /// <summary>Returns the number of keys in [start, end), in O(log n).</summary>
    public long Count(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte>? end) =>
        Math.Max(0, (end is { } bound ? _tree.Rank(bound.Span) : _tree.Count) - _tree.Rank(start.Span));

    /// <summary>Returns true if any key is in [start, end). Cheaper than <see cref="Count"/>.</summary>
    public bool HasAny(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte>? end) =>
        _tree.Root?.KeyFrom(start.Span) is { } key
        && (end is not { } bound || key.Span.SequenceCompareTo(bound.Span) < 0);

    /// <summary>
    /// Returns the store as of <paramref name="revision"/>, or null if that is below <see cref="Floor"/> or above
    /// <see cref="Revision"/>. The floor itself is readable: only the changes that led to it are discarded.
    /// </summary>
    public StoreView? At(Revision revision)
    {
        if (revision == Revision) return this;
        if (revision < Floor || revision > Revision) return null;
        // Mirrored revisions that changed no local key leave no history.
        if (_history.IsEmpty)
        {
            return new StoreView(revision, CompactionFloor, _tree, _leases, _history, _recordSum, LiveBytes, _limits);
        }

        if (_history.At(revision, _tree) is not var (tree, history, recordSum)) return null;
        return new StoreView(revision, CompactionFloor, tree, _leases, history, recordSum, LiveBytes, _limits);
    }

    /// <summary>Returns whether <see cref="At"/> would read more than one chunk of archived history.</summary>
    public bool NeedsRebuildAt(Revision revision) => revision >= Floor && _history.NeedsRebuildAt(revision);

    /// <summary>
    /// Returns the changes after <paramref name="after"/> up to this view's revision: at least one complete revision,
    /// and up to about <paramref name="limit"/> changes. The cursor may be one below a committed <see cref="Floor"/>,
    /// so that the floor's own changes, including deletions, can be reported.
    /// </summary>
    /// <remarks>
    /// A cursor ahead of this view (from a member that has applied more) gets no changes and keeps its position.
    /// </remarks>
    public ChangesOutcome ReadChanges(Revision after, int limit)
    {
        if (after < _history.ChangesFloor) return new ChangesOutcome.Compacted(Floor);
        if (after >= Revision) return new ChangesOutcome.Read([], after);
        return _history.Read(after, limit, Revision);
    }

    /// <summary>Returns the next chunk of history that can leave the heap, or null.</summary>
    /// <param name="after">The last revision of the chunk that was archived last.</param>
    /// <param name="residentBytes">The size of the recent history that must stay in memory.</param>
    public HistoryChunk? NextToArchive(Revision after, long residentBytes) =>
        _history.NextToArchive(after, residentBytes);
}
