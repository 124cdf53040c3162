using System.Collections.Immutable;
using ControlPlane.Store.Commands;
using ControlPlane.Store.Histories;
using ControlPlane.Store.Leases;
using ControlPlane.Store.Trees;
using ControlPlane.Store.Watches;

namespace ControlPlane.Store.States;

/// <summary>
/// The deterministic MVCC state machine. A single thread applies commands. Readers use the immutable
/// <see cref="View"/>.
/// </summary>
public sealed class StoreState
{
    /// <summary>256 MiB: about 160,000 changes of 1 KB objects, or half an hour of writes in a busy cluster.</summary>
    public const long DefaultHistoryBytesMax = 256L << 20;

    /// <summary>2 GiB, as in etcd. With history, the log and GC overhead, the process then uses about 3 GiB.</summary>
    public const long DefaultQuotaBytes = 2L << 30;

    private readonly History _history;
    private readonly List<LeaseId> _touchedLeases = [];
    private RecordTree _tree;
    private LeaseTable _leases = LeaseTable.Empty;
    private Revision _revision;
    private Revision _compactionFloor;
    private ulong _recordSum;
    private long _dataBytes;
    private StoreLimits _limits = StoreLimits.Default;

    // Created lazily, because consecutive commands need no view between them.
    private StoreView? _view;

    /// <summary>Creates an empty store at revision 0.</summary>
    /// <param name="historyBytesMax">
    /// The estimated size of the history to retain, in bytes. A local setting that affects no command result.
    /// </param>
    public StoreState(long historyBytesMax = DefaultHistoryBytesMax)
        : this(Revision.Zero, historyBytesMax)
    {
    }

    private StoreState(Revision revision, long historyBytesMax)
    {
        _revision = revision;
        _history = new History(revision, historyBytesMax);
    }

    /// <summary>
    /// The latest state, a new object after each command. Only the applying thread may read this property. It publishes
    /// the view to other threads with a volatile write.
    /// </summary>
    public StoreView View =>
        _view ??= new StoreView(
            _revision, _compactionFloor, _tree, _leases, _history.View, _recordSum, UsedBytes, _limits);

    /// <summary>
    /// The leases that the last command granted, renewed, checkpointed or revoked, for expiry tracking.
    /// </summary>
    public IReadOnlyList<LeaseId> TouchedLeases => _touchedLeases;

    /// <summary>The number of commands that this instance has rejected for exceeding the quota.</summary>
    public long SpaceRejections { get; private set; }

    /// <summary>The bytes that count against the quota.</summary>
    private long UsedBytes => _limits.CountsOverhead
        ? _dataBytes + ((long)_tree.Count * Record.OverheadBytes) + ((long)_leases.Count * Lease.SizeBytes)
        : _dataBytes;

    /// <summary>
    /// Restores a store from a snapshot: the <see cref="StoreView.Head"/> and the full <c>Range</c> of a view. History
    /// starts there, so <c>Floor</c> is the head's revision.
    /// </summary>
    /// <param name="head">The state other than the records.</param>
    /// <param name="records">The records in strictly ascending key order. Enumerated once.</param>
    /// <param name="historyBytesMax">The history size limit, as for a new store.</param>
    /// <exception cref="ArgumentException">
    /// The snapshot is inconsistent: unordered keys, an unknown lease or a future revision.
    /// </exception>
    public static StoreState Restore(
        StoreHead head, IEnumerable<Record> records, long historyBytesMax = DefaultHistoryBytesMax)
    {
        var revision = head.Revision;
        if (head.CompactionFloor > revision)
        {
            throw new ArgumentException(
                $"compaction revision {head.CompactionFloor} is above revision {revision}", nameof(head));
        }

        var table = LeaseTable.Restore(head.Leases, head.LeaseRenewals);
        ulong sum = 0;
        long dataBytes = 0;
        var tree = RecordTree.FromSorted(records.Select(Register));
        var state = new StoreState(revision, historyBytesMax)
        {
            _tree = tree,
            _leases = table,
            _compactionFloor = head.CompactionFloor,
            _recordSum = sum,
            _dataBytes = dataBytes,
            _limits = new StoreLimits(
                head.QuotaBytes, ImmutableSortedSet.CreateRange(AlarmOrder.Instance, head.Alarms), head.CountsOverhead),
        };
        return state;

        Record Register(Record record)
        {
            if (record.Modified > revision)
                throw new ArgumentException(
                    $"a record of revision {record.Modified} is above revision {revision}", nameof(records));
            if (record.Lease != LeaseId.None && table.Find(record.Lease) is null)
                throw new ArgumentException(
                    $"a record refers to lease {record.Lease}, which does not exist", nameof(records));
            record = record.WithOwnBytes();
            table = table.OnKeyChanged(null, record);
            sum += StateHashing.Of(record);
            dataBytes += record.DataBytes;
            return record;
        }
    }

    /// <summary>Applies one committed command.</summary>
    public Result Apply(Command command)
    {
        _touchedLeases.Clear();
        var result = command switch
        {
            Transaction transaction => ApplyTransaction(transaction),
            Batch batch => new BatchResult([.. batch.Transactions.Select(ApplyTransaction)]),
            GrantLease grant => ApplyGrant(grant),
            RenewLeases renew => ApplyRenew(renew),
            RevokeLease revoke => new LeaseResult(TryRevoke(revoke.Lease) ? [] : [revoke.Lease], _revision),
            ExpireLeases expire => ApplyExpire(expire),
            CheckpointLeases checkpoint => ApplyCheckpoint(checkpoint),
            Compact compact => ApplyCompact(compact),
            SetQuota quota => ApplyQuota(quota),
            SetAlarm alarm => ApplyAlarm(alarm),
        };
        _view = null;
        return result;
    }

    /// <summary>Applies one revision of a mirrored store, preserving its revisions and versions.</summary>
    /// <param name="revision">Must be above the current revision. Skipped revisions changed no mirrored key.</param>
    /// <param name="changes">
    /// The new state of each changed key, without duplicates. Empty to advance only the revision.
    /// </param>
    /// <exception cref="ArgumentException">
    /// The revision is not above the current one, or a record refers to a lease that was not imported.
    /// </exception>
    public void Adopt(Revision revision, IReadOnlyList<AdoptedChange> changes)
    {
        if (revision <= _revision)
        {
            throw new ArgumentException($"revision {revision} is not above {_revision}", nameof(revision));
        }

        foreach (var change in changes)
        {
            if (change.Current is { } current && current.Lease != LeaseId.None && _leases.Find(current.Lease) is null)
                throw new ArgumentException(
                    $"a record refers to lease {current.Lease}, which does not exist", nameof(changes));
        }

        var edit = new Edit(this, revision);
        foreach (var change in changes) edit.Adopt(change);
        edit.Finish();
        _revision = revision;
        _view = null;
    }

    /// <summary>Imports a lease from a mirrored store, or updates its TTL if it exists.</summary>
    public void AdoptLease(LeaseId lease, long timeToLiveSeconds)
    {
        _leases = _leases.Adopt(lease, timeToLiveSeconds);
        _view = null;
    }

    /// <summary>
    /// Makes the quota include the per-key and per-lease memory overhead, so that many small keys cannot use many times
    /// the quota.
    /// </summary>
    /// <remarks>
    /// This affects which writes are rejected, so every member must call it after the same command. It cannot be
    /// undone.
    /// </remarks>
    public void CountOverhead()
    {
        _limits = _limits with { CountsOverhead = true };
        _view = null;
    }

    /// <summary>Sets the number of changes per chunk, so that a test's short history is archived too.</summary>
    public void SetHistoryChunkCapacity(int capacity) => _history.ChunkCapacity = capacity;

    private Result ApplyTransaction(Transaction transaction)
    {
        if (TransactionRules.Validate(transaction) is { } malformed) return malformed;
        if (!_limits.Alarms.IsEmpty && _limits.Has(AlarmKind.Corrupt))
            return new RejectedResult("member states have diverged; replace the corrupt member, then disarm the alarm")
            {
                Rejection = Rejection.Corrupt,
            };
        var branch = ChosenBranch.Of(transaction, _tree);
        // Validate before the first change, because a transaction is atomic.
        if (branch.Validate(_tree, _leases) is { } rejected) return rejected;
        var edit = new Edit(this, _revision.Next);
        var results = edit.Run(branch);
        // Check the quota after the changes, so that their size is computed in one place. A transaction that shrinks
        // the store is accepted even above the quota.
        if (UsedBytes > _limits.QuotaBytes && edit.GrowthBytes > 0 && !transaction.IgnoresQuota)
        {
            var wanted = UsedBytes;
            edit.Undo();
            return RejectNoSpace(wanted);
        }

        edit.Finish();
        return new TransactionResult(branch.Succeeded, _revision, results);
    }

    private Result ApplyGrant(GrantLease grant)
    {
        if (grant.Lease == LeaseId.None) return new RejectedResult("a lease id must not be 0");
        if (grant.TimeToLiveSeconds <= 0)
        {
            return new RejectedResult($"the lease TTL must be at least 1 second, not {grant.TimeToLiveSeconds}");
        }

        if (grant.TimeToLiveSeconds > Lease.TimeToLiveSecondsMax)
            return new RejectedResult(
                $"the lease TTL must be at most {Lease.TimeToLiveSecondsMax} seconds, not {grant.TimeToLiveSeconds}");
        if (_limits.Has(AlarmKind.NoSpace))
            return new RejectedResult("the store is full; delete what is not needed, or raise the quota")
            {
                Rejection = Rejection.NoSpace,
            };
        if (_leases.Find(grant.Lease) is not null) return new LeaseResult([grant.Lease], _revision);
        if (_limits.CountsOverhead && UsedBytes + Lease.SizeBytes > _limits.QuotaBytes)
        {
            return RejectNoSpace(UsedBytes + Lease.SizeBytes);
        }

        _leases = _leases.Grant(grant.Lease, grant.TimeToLiveSeconds);
        _touchedLeases.Add(grant.Lease);
        return new LeaseResult([], _revision);
    }

    private RejectedResult RejectNoSpace(long wantedBytes)
    {
        SpaceRejections++;
        var what = _limits.CountsOverhead ? "keys, values and leases" : "keys and values";
        return new RejectedResult(
            $"{wantedBytes} bytes of {what} would exceed the quota of {_limits.QuotaBytes}; delete what is not " +
            "needed, or raise the quota")
        {
            Rejection = Rejection.NoSpace,
        };
    }

    private LeaseResult ApplyRenew(RenewLeases renew)
    {
        var unknown = ImmutableArray.CreateBuilder<LeaseId>();
        foreach (var id in renew.Leases)
        {
            if (_leases.Find(id) is not { } lease)
            {
                unknown.Add(id);
                continue;
            }

            _leases = _leases.Renew(lease);
            _touchedLeases.Add(id);
        }

        return new LeaseResult(unknown.DrainToImmutable(), _revision);
    }

    private LeaseResult ApplyExpire(ExpireLeases expire)
    {
        var kept = ImmutableArray.CreateBuilder<LeaseId>();
        foreach (var sighting in expire.Leases)
        {
            if (Find(sighting) is null || !TryRevoke(sighting.Lease)) kept.Add(sighting.Lease);
        }

        return new LeaseResult(kept.DrainToImmutable(), _revision);
    }

    private LeaseResult ApplyCheckpoint(CheckpointLeases checkpoint)
    {
        var kept = ImmutableArray.CreateBuilder<LeaseId>();
        foreach (var (sighting, remainingSeconds) in checkpoint.Leases)
        {
            if (remainingSeconds < 1 || Find(sighting) is not { } lease || lease.RemainingSeconds <= remainingSeconds)
            {
                kept.Add(sighting.Lease);
                continue;
            }

            _leases = _leases.Checkpoint(lease, remainingSeconds);
            _touchedLeases.Add(sighting.Lease);
        }

        return new LeaseResult(kept.DrainToImmutable(), _revision);
    }

    /// <summary>Returns the lease, or null if it was revoked or renewed after it was observed.</summary>
    private Lease? Find(ObservedLease sighting) =>
        _leases.Find(sighting.Lease) is { } lease && lease.Renewal == sighting.Renewal ? lease : null;

    private bool TryRevoke(LeaseId id)
    {
        if (_leases.Find(id) is not { } lease) return false;
        var edit = new Edit(this, _revision.Next);
        foreach (var record in _leases.KeysOf(id).Range(ReadOnlyMemory<byte>.Empty, null)) edit.Delete(record);
        edit.Finish();
        _leases = _leases.Remove(lease);
        _touchedLeases.Add(id);
        return true;
    }

    private Result ApplyCompact(Compact compact)
    {
        if (compact.Floor > _revision)
            return new RejectedResult($"revision {compact.Floor} is in the future; the newest is {_revision}")
            {
                Rejection = Rejection.InTheFuture,
            };
        var hasMoved = compact.Floor > _compactionFloor;
        if (hasMoved)
        {
            _compactionFloor = compact.Floor;
            _history.Compact(compact.Floor);
        }

        return new CompactResult(_compactionFloor, hasMoved);
    }

    private Result ApplyQuota(SetQuota quota)
    {
        if (quota.Bytes <= 0) return new RejectedResult($"the quota must be positive, not {quota.Bytes}");
        _limits = _limits with { QuotaBytes = quota.Bytes };
        return new QuotaResult(quota.Bytes);
    }

    private Result ApplyAlarm(SetAlarm set)
    {
        if (!Enum.IsDefined(set.Alarm.Kind)) return new RejectedResult($"no such alarm: {(int)set.Alarm.Kind}");
        _limits = _limits with
        {
            Alarms = set.IsRaised ? _limits.Alarms.Add(set.Alarm) : _limits.Alarms.Remove(set.Alarm),
        };
        return new AlarmResult([.. _limits.Alarms]);
    }

    /// <summary>Accumulates the changes of one revision.</summary>
    private sealed class Edit(StoreState state, Revision revision)
    {
        private readonly Revision _revision = revision;
        private readonly RecordTree _treeBefore = state._tree;
        private readonly LeaseTable _leasesBefore = state._leases;
        private readonly ulong _sumBefore = state._recordSum;
        private readonly long _dataBytesBefore = state._dataBytes;
        private readonly long _usedBytesBefore = state.UsedBytes;
        private readonly List<Change> _changes = [];

        /// <summary>The change in the bytes that count against the quota. Negative if they shrank.</summary>
        public long GrowthBytes => state.UsedBytes - _usedBytesBefore;

        public ImmutableArray<OperationResult> Run(ChosenBranch branch)
        {
            var results = ImmutableArray.CreateBuilder<OperationResult>(branch.Operations.Length);
            var nested = 0;
            foreach (var operation in branch.Operations)
            {
                results.Add(operation switch
                {
                    Operation.Put put => new OperationResult.Put(Put(put)),
                    Operation.Delete delete => new OperationResult.Delete(Delete(delete)),
                    Operation.Read read => Read(read),
                    Operation.Nested => RunNested(branch.Nested[nested++]),
                });
            }

            return results.MoveToImmutable();
        }

        private OperationResult.Nested RunNested(ChosenBranch branch) => new(branch.Succeeded, Run(branch));

        private Record? Put(Operation.Put put)
        {
            var before = state._tree.Find(put.Key.Span);
            var record = new Record(
                put.KeepsValue ? before!.Key : put.Key,
                put.KeepsValue ? before!.Value : put.Value,
                before?.Created ?? _revision,
                _revision,
                (before?.Version ?? 0) + 1,
                put.KeepsLease ? before!.Lease : put.Lease).WithOwnBytes();
            state._tree = state._tree.Put(record, out _);
            RecordChange(record.Key, record, before);
            return before;
        }

        private ImmutableArray<Record> Delete(Operation.Delete delete)
        {
            var records = Matching(delete.Key, delete.End, null);
            foreach (var record in records) Delete(record);
            return records;
        }

        public void Delete(Record record)
        {
            state._tree = state._tree.Remove(record.Key.Span, out var removed);
            Invariant.That(ReferenceEquals(removed, record));
            RecordChange(record.Key, null, record);
        }

        public void Adopt(AdoptedChange change)
        {
            Record? before;
            state._tree = change.Current is { } current
                ? state._tree.Put(current, out before)
                : state._tree.Remove(change.Key.Span, out before);
            if (before is not null || change.Current is not null) RecordChange(change.Key, change.Current, before);
        }

        private OperationResult.Read Read(Operation.Read read)
        {
            var records = Matching(read.Key, read.End, read.Limit);
            var count = records.Length < read.Limit || read.Limit is null || read.End is not { } end
                ? records.Length
                : state._tree.CountIn(read.Key.Span, end.Span);
            return new OperationResult.Read(records, count);
        }

        /// <summary>Rolls back all changes.</summary>
        public void Undo()
        {
            state._tree = _treeBefore;
            state._leases = _leasesBefore;
            state._recordSum = _sumBefore;
            state._dataBytes = _dataBytesBefore;
        }

        /// <summary>Commits the changes as a new revision. Without changes, the revision stays the same.</summary>
        public void Finish()
        {
            if (_changes.Count == 0) return;
            state._history.Append(_changes, state._revision, _treeBefore, _sumBefore, state._recordSum);
            state._revision = _revision;
        }

        private void RecordChange(ReadOnlyMemory<byte> key, Record? current, Record? previous)
        {
            if (previous is not null) state._recordSum -= StateHashing.Of(previous);
            if (current is not null) state._recordSum += StateHashing.Of(current);
            state._dataBytes += (current?.DataBytes ?? 0) - (previous?.DataBytes ?? 0);
            state._leases = state._leases.OnKeyChanged(previous, current);
            _changes.Add(new Change(_revision, key, current, previous));
        }

        private ImmutableArray<Record> Matching(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte>? end, int? limit)
        {
            if (end is null) return state._tree.Find(key.Span) is { } record ? [record] : [];
            var range = state._tree.Range(key, end is { IsEmpty: true } ? null : end);
            return limit is { } most ? [.. range.Take(most)] : [.. range];
        }
    }
}
