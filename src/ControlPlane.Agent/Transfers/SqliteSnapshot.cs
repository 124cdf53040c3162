using ControlPlane.Agent.Linux;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Transfers;

/// <summary>
/// Copies a SQLite database and its journals as of one moment, by taking the file locks of a reader (ADR 248). It
/// interprets no more of them than a signature, one flag and the end of the WAL. Blocks its thread.
/// </summary>
/// <param name="parent">The directory's descriptor.</param>
/// <param name="staging">See <see cref="StagedFile.Open"/>.</param>
/// <param name="onProgress">May throw to cancel.</param>
internal sealed class SqliteSnapshot(int parent, string name, string staging, Action onProgress) : IDisposable
{
    private const int PageBytesMin = 512, LockedRoundsMax = 4;
    private const string IndexSuffix = "-shm";

    // In the database, the range of the lock SHARED. It keeps a writer with a rollback journal from committing, and
    // the last connection from deleting the WAL.
    private const long SharedOffset = 0x4000_0002, SharedLength = 510;

    // A writer locks this byte while it waits for the readers to leave.
    private const long PendingOffset = 0x4000_0000;

    // In the WAL's index, the read locks 0 and 1. The first prevents a checkpoint, and the second a restart of the WAL.
    private const long ReadLocksOffset = 123, ReadLocksLength = 2;

    // Both journals have a random number within this many bytes, which changes whenever they start over.
    private const int JournalHeaderBytes = 32;

    private const int WriteVersionOffset = 18, WalVersion = 2;

    // The WAL's index starts with two copies of this header, in the host's byte order. They differ during a commit.
    private const int IndexHeaderBytes = 48, IsInitializedOffset = 12, PageBytesOffset = 14, FrameCountOffset = 16;
    private const int FrameHeaderBytes = 24;

    private static readonly string[] Suffixes = ["", "-journal", "-wal", IndexSuffix];

    // The usual drivers let a write wait for 5 s.
    private static readonly TimeSpan WritersWaitMax = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan LockTimeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan MomentTimeout = TimeSpan.FromMilliseconds(500);

    private readonly TimeProvider _time = TimeProvider.System;
    private readonly Dictionary<string, StagedFile?> _files = [];

    // The WAL's index, while it is locked.
    private SafeFileHandle? _index;
    private long _lockedAt;

    private enum Outcome
    {
        Consistent,
        Changed,
        TooSlow,
        Busy,
    }

    /// <summary>The database's name and those of its journals, whether or not they exist.</summary>
    public IEnumerable<string> Names => Suffixes.Select(suffix => name + suffix);

    private StagedFile Database => _files[name]!;

    private bool BlocksWriters => HeaderOf(Database.Original)[WriteVersionOffset] != WalVersion;

    public static bool IsJournalName(string name) =>
        Suffixes.Skip(1).Any(suffix => name.EndsWith(suffix, StringComparison.Ordinal));

    public static bool IsDatabase(int parent, string name)
    {
        var status = FileSyscalls.StatusOf(parent, name);
        if (status is not { Type: FileStatus.RegularType, SizeBytes: > 0 and var size }) return false;
        if (size % PageBytesMin != 0) return false;
        using var file = StagedFile.OpenRegular(parent, name);
        return file is not null && HasSignature(file);
    }

    public static bool HasSignature(SafeFileHandle file) => HeaderOf(file).AsSpan().StartsWith("SQLite format 3\0"u8);

    /// <summary>With journal_mode MEMORY or OFF, only the writer's lock shows uncommitted pages.</summary>
    public static bool IsWrittenWithoutJournal(int parent, string name)
    {
        using var file = StagedFile.OpenRegular(parent, name);
        return file is not null && OpenFiles.IsWriteLocked(file, SharedOffset, SharedLength)
            && HeaderOf(file)[WriteVersionOffset] != WalVersion
            && FileSyscalls.StatusOf(parent, name + "-journal") is null;
    }

    /// <summary>Keeps checkpoints from writing to a database in WAL mode. No write waits for that.</summary>
    /// <returns>The files whose disposal releases the locks, or null if it is no such database or is busy.</returns>
    public static SafeFileHandle[]? TryBlockCheckpoints(int parent, string name)
    {
        if (!IsDatabase(parent, name) || StagedFile.OpenRegular(parent, name) is not { } database) return null;
        var isWal = HeaderOf(database)[WriteVersionOffset] == WalVersion;
        var isShared = isWal && TryLock(database, SharedOffset, SharedLength, () => { });
        var index = isShared ? StagedFile.OpenRegular(parent, name + IndexSuffix) : null;
        if (index is not null && TryLock(index, ReadLocksOffset, 1, () => { })) return [database, index];
        index?.Dispose();
        database.Dispose();
        return null;
    }

    /// <summary>Returns a value that changes with each write to the database or a journal.</summary>
    public List<FileStatus?> ReadStatuses() => [.. Names.Select(StatusOf)];

    /// <summary>Returns false if the copies are of different moments. They can be archived regardless.</summary>
    public bool TryTake()
    {
        if (!TryOpen()) return false;

        // This round does most of the work, so that the locks are held only for a comparison.
        if (TryCopyIdle()) return true;
        var outcome = TakeLocked([this], chooseMoment: () => true);

        // An app with locking_mode=EXCLUSIVE never lets a reader in.
        return outcome == Outcome.Busy ? TryCopyIdle() : outcome == Outcome.Consistent;
    }

    /// <summary>Copies the files without a lock, for <see cref="TryTakeTogether"/>.</summary>
    /// <returns>False if the database is gone.</returns>
    public bool TryPrepare()
    {
        if (!TryOpen()) return false;
        Database.TryUpdate(Continue);
        CopyJournals(Continue);
        return true;
    }

    /// <summary>Updates prepared snapshots to one moment, which is also that of another file that only grows.</summary>
    /// <param name="readOtherBytes">Returns that file's current size.</param>
    /// <returns>Its size at that moment, or null if the copies are of different moments.</returns>
    public static long? TryTakeTogether(List<SqliteSnapshot> all, Func<long> readOtherBytes)
    {
        List<long?> ends = [];
        if (TakeLocked(all, ChooseMoment) != Outcome.Consistent) return null;
        foreach (var (snapshot, end) in all.Zip(ends)) snapshot.TruncateWal(end!.Value);
        return ends[^1];

        // Under the locks, each end only grows. So two equal readings were all true at once.
        bool ChooseMoment()
        {
            var started = TimeProvider.System.GetTimestamp();
            while (TimeProvider.System.GetElapsedTime(started) < MomentTimeout)
            {
                ends = ReadEnds();
                if (!ends.Contains(null) && ends.SequenceEqual(ReadEnds())) return true;
            }

            return false;
        }

        List<long?> ReadEnds() => [.. all.Select(snapshot => snapshot.ReadWalEnd()), readOtherBytes()];
    }

    /// <summary>Hands a file over to the caller, who disposes it. Null if it did not exist at that moment.</summary>
    public StagedFile? Detach(string file) => _files.Remove(file, out var staged) ? staged : null;

    public void Dispose()
    {
        foreach (var file in _files.Values) file?.Dispose();
    }

    private static byte[] HeaderOf(SafeFileHandle file)
    {
        var header = new byte[JournalHeaderBytes];
        OpenFiles.ReadPadded(file, header, 0);
        return header;
    }

    private FileStatus? StatusOf(string file) =>
        FileSyscalls.StatusOf(parent, file) is { } status ? status with { AllocatedBytes = 0 } : null;

    /// <param name="chooseMoment">Is called once all are locked. False repeats the round.</param>
    private static Outcome TakeLocked(List<SqliteSnapshot> all, Func<bool> chooseMoment)
    {
        // A database whose writers wait is locked last, and released first.
        var ordered = all.OrderBy(snapshot => snapshot.BlocksWriters).ToList();
        var outcome = Outcome.Changed;
        for (var round = 0; round < LockedRoundsMax && outcome == Outcome.Changed; round++)
        {
            if (round > 0) ordered.ForEach(snapshot => snapshot.YieldToWriter());
            try
            {
                outcome = TakeRound(ordered, chooseMoment);
            }
            finally
            {
                ordered.ForEach(snapshot => snapshot.Unlock());
            }
        }

        return outcome;
    }

    private static Outcome TakeRound(List<SqliteSnapshot> ordered, Func<bool> chooseMoment)
    {
        foreach (var snapshot in ordered)
        {
            if (!snapshot.TryLockDatabase()) return Outcome.Busy;
            if (!snapshot.TryLockIndex()) return Outcome.Changed;
        }

        if (!chooseMoment()) return Outcome.Changed;
        foreach (var snapshot in Enumerable.Reverse(ordered))
        {
            var outcome = snapshot.CopyLocked();
            if (outcome != Outcome.Consistent) return outcome;
            snapshot.Unlock();
        }

        return Outcome.Consistent;
    }

    private bool TryOpen() => (_files[name] = StagedFile.Open(parent, name, staging)) is not null;

    // A writer that has waited for the previous round goes first, or the rounds would add up to its timeout.
    private void YieldToWriter()
    {
        if (TryLock(Database.Original, PendingOffset, 1)) OpenFiles.Unlock(Database.Original);
    }

    private bool TryLockDatabase()
    {
        var isLocked = TryLock(Database.Original, SharedOffset, SharedLength);
        _lockedAt = _time.GetTimestamp();
        return isLocked;
    }

    private bool TryLockIndex()
    {
        _index = StagedFile.OpenRegular(parent, name + IndexSuffix);
        return _index is null || TryLock(_index, ReadLocksOffset, ReadLocksLength);
    }

    private void Unlock()
    {
        _index?.Dispose();
        _index = null;
        OpenFiles.Unlock(Database.Original);
    }

    /// <summary>Returns the offset after the WAL's last commit, or null while a connection writes the index.</summary>
    private long? ReadWalEnd()
    {
        // Without an index, no connection appends to a WAL.
        if (_index is null || BlocksWriters) return long.MaxValue;
        Span<byte> headers = stackalloc byte[2 * IndexHeaderBytes];
        OpenFiles.ReadPadded(_index, headers, 0);
        var header = headers[..IndexHeaderBytes];
        if (header[IsInitializedOffset] == 0 || !header.SequenceEqual(headers[IndexHeaderBytes..])) return null;
        var encodedPageBytes = BitConverter.ToUInt16(header[PageBytesOffset..]);
        var pageBytes = encodedPageBytes == 1 ? 1L << 16 : encodedPageBytes;
        return JournalHeaderBytes + BitConverter.ToUInt32(header[FrameCountOffset..]) * (FrameHeaderBytes + pageBytes);
    }

    private void TruncateWal(long endBytes)
    {
        if (_files[name + "-wal"] is not { } wal) return;
        if (endBytes < RandomAccess.GetLength(wal.Copy)) RandomAccess.SetLength(wal.Copy, endBytes);
    }

    private bool TryCopyIdle()
    {
        var database = Database;

        // Modification times advance in ticks, so only an old one proves that no write has followed it.
        var idleSince = _time.GetUtcNow().ToUnixTimeSeconds() - 1;
        var before = ReadStatuses();
        var wasLocked = OpenFiles.IsWriteLocked(database.Original, SharedOffset, SharedLength);
        database.TryUpdate(Continue);
        CopyJournals(Continue);

        // With journal_mode MEMORY or OFF, only the writer's lock shows that the file has uncommitted pages.
        var hasJournal = _files[name + "-journal"] is not null || _files[name + "-wal"] is not null;
        if (wasLocked && !hasJournal) return false;
        return before.TrueForAll(status => !(status?.Modified.Seconds >= idleSince))
            && before.SequenceEqual(ReadStatuses());
    }

    private Outcome CopyLocked()
    {
        var database = Database;
        var blocksWriters = BlocksWriters;
        var before = StatusOf(name);
        if (!database.TryUpdate(MayHoldLock)) return Outcome.TooSlow;
        var areJournalsWhole = CopyJournals(MayHoldLock);

        // After a rename over the database, the journals belong to its successor.
        var isReplaced = before?.Inode != FileSyscalls.StatusOf((int)database.Original.DangerousGetHandle(), "")?.Inode;
        if (isReplaced && Names.Skip(1).Any(file => _files[file] is not null)) return Outcome.Changed;

        // A connection that has created the index meanwhile was free to checkpoint.
        var hasNewIndex = _index is null && _files[name + IndexSuffix] is not null;
        return areJournalsWhole && !hasNewIndex && before == StatusOf(name) ? Outcome.Consistent : Outcome.Changed;

        bool MayHoldLock() => Continue() && !(blocksWriters && _time.GetElapsedTime(_lockedAt) > WritersWaitMax);
    }

    // A journal only grows while its header stays, and SQLite ignores an incomplete end. It rebuilds the index.
    private bool CopyJournals(Func<bool> mayContinue)
    {
        var isWhole = true;
        foreach (var file in Names.Skip(1))
        {
            Detach(file)?.Dispose();
            var journal = StagedFile.Open(parent, file, staging);
            _files[file] = journal;
            if (journal is null) continue;
            var header = HeaderOf(journal.Original);
            isWhole &= journal.TryUpdate(mayContinue);
            if (file != name + IndexSuffix) isWhole &= header.AsSpan().SequenceEqual(HeaderOf(journal.Original));
        }

        return isWhole;
    }

    private bool TryLock(SafeFileHandle file, long offset, long length) => TryLock(file, offset, length, onProgress);

    // Like SQLite, it polls: a blocking call could be neither canceled nor bounded.
    private static bool TryLock(SafeFileHandle file, long offset, long length, Action onWait)
    {
        var started = TimeProvider.System.GetTimestamp();
        while (!OpenFiles.TryLockShared(file, offset, length))
        {
            onWait();
            if (TimeProvider.System.GetElapsedTime(started) > LockTimeout) return false;
            Thread.Sleep(1);
        }

        return true;
    }

    private bool Continue()
    {
        onProgress();
        return true;
    }
}
