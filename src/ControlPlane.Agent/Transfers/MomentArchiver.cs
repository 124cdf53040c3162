using ControlPlane.Agent.Linux;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Transfers;

/// <summary>
/// Archives a volume as of one moment, from which a program recovers as from a power loss (ADR 286). It streams the
/// idle files, follows the others in a staging area, and pauses the writers for the last differences. Blocks its
/// thread, and serves one backup.
/// </summary>
/// <param name="root">The volume's descriptor.</param>
/// <param name="onRead">See <see cref="VolumeArchiver.Write"/>.</param>
internal sealed class MomentArchiver(int root, Stream output, StagingArea staging, Action<int> onRead)
{
    private const int RoundsMax = 4;

    // A file that has changed this recently would probably be sent twice.
    private static readonly TimeSpan BusyPeriod = TimeSpan.FromSeconds(10);

    // A write sets the ctime before it copies its data, and from a clock that advances in ticks. So only an older
    // ctime proves that a later read has all of it.
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ClockTick = TimeSpan.FromMilliseconds(11);

    private static readonly TimeSpan ShortRound = TimeSpan.FromMilliseconds(300);

    private static readonly TimeSpan CommitInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan CommitTimeout = TimeSpan.FromSeconds(2);

    private readonly TimeProvider _time = TimeProvider.System;
    private readonly AmendableArchive _archive = new(output, onRead);
    private readonly byte[] _buffer = new byte[64 << 10];
    private readonly HashSet<string> _databases = [];

    // A pause writes no pages back, so a later write through mmap can leave these files' ctime as it was.
    private readonly HashSet<string> _stagedDuringPause = [];
    private Dictionary<string, bool> _isDirectoryByPath = [];

    // The first entry that the last walk found to be changing.
    private string? _changing;

    // All of those entries.
    private readonly HashSet<string> _changingPaths = [];

    // The first SQLite database that the last walk found within a transaction that no journal can undo.
    private string? _uncommitted;

    private bool _hasMissedPause;

    /// <summary>Returns the digest that a backup of an idle directory would have.</summary>
    public static string DigestOf(string directory, Action<int> onRead)
    {
        using var handle = VolumeArchiver.OpenBelow(directory, ".");
        var archive = new AmendableArchive(Stream.Null, onRead);
        var buffer = new byte[64 << 10];
        VolumeEntry.Walk((int)handle.DangerousGetHandle(), Add, leave: _ => { });
        return archive.Digest;

        void Add(VolumeEntry entry)
        {
            if (entry.Describe(buffer, out var content) is not { } header) return;
            using (content) archive.Add(header, content, entry.Version, isSettled: true, entry.Status.LinkCount > 1);
        }
    }

    /// <param name="missed">Gets the reason if the archive is not of one moment. It has every file regardless.</param>
    /// <returns>See <see cref="AmendableArchive.Digest"/>.</returns>
    public string Write(IVolumeWriters writers, MissedFiles missed)
    {
        var busySince = _time.GetUtcNow() - BusyPeriod;
        Walk(StreamIfIdle);
        if (CaptureMoment(writers) is { } obstacle)
        {
            var changing = _changing ?? ".";
            if (!FinishWithoutPause(busySince)) missed.Add(changing, $"changed, and {obstacle}");
            missed.HasMissedPause = _hasMissedPause;
        }

        staging.RemoveOthers(_isDirectoryByPath);
        _archive.DeleteOthers(_isDirectoryByPath);
        foreach (var staged in staging.List())
        {
            using (var content = staged.Copy is null ? null : File.OpenHandle(staged.Copy))
            {
                _archive.Add(staged.Header, content, staged.Version, staged.IsSettled, staged.HasLinks);
            }

            staging.Remove(staged.Header.Name);
        }

        _archive.Finish();
        return _archive.Digest;
    }

    /// <returns>Why the archive and the staging area together are not of one moment, or null.</returns>
    private string? CaptureMoment(IVolumeWriters writers)
    {
        using var locks = new CheckpointLocks();
        for (var round = 0; round < RoundsMax; round++)
        {
            // The first round does the long copies, during which a WAL should not have to grow.
            var mayLock = round > 0;
            var startedAt = _time.GetTimestamp();
            Walk(entry =>
            {
                if ((mayLock || IsCurrent(entry)) && locks.TryAdd(entry)) entry = WaitUntilSettled(entry);
                CatchUp(entry, mustStream: false);
            });

            // Nothing has changed from before the walk until its visit, so the walk's start is such a moment.
            if (_changing is null && _uncommitted is null) return null;
            staging.RemoveOthers(_isDirectoryByPath);
            if (_time.GetElapsedTime(startedAt) < ShortRound) break;
        }

        if (StageDuringPause(writers) is { } obstacle) return obstacle;
        _changing = staging.FindRewritten(() => onRead(0));
        return _changing is null ? null : "it is too large to compare during a pause";
    }

    /// <summary>Archives or stages every entry that is not current.</summary>
    /// <param name="busySince">A SQLite database that was written since then gets a snapshot.</param>
    /// <returns>
    /// Whether that is of one moment: the volume is at rest, apart from SQLite databases and one file that only grows.
    /// </returns>
    private bool FinishWithoutPause(DateTimeOffset busySince)
    {
        // Their versions prove nothing once the writers run again.
        foreach (var path in _stagedDuringPause) staging.Remove(path);
        Thread.Sleep(SettleTime + ClockTick);
        using var databases = new BusyDatabases(staging, () => onRead(0));
        Walk(entry =>
        {
            CatchUp(entry, mustStream: false);
            if (entry.IsFile && _databases.Contains(entry.Path)) databases.AddIfWritten(entry, busySince);
        });
        if (_changingPaths.Count == 0 && _uncommitted is null) return true;

        databases.Prepare();

        // A snapshot's lock waits for the end of a transaction.
        _databases.RemoveWhere(databases.HasFile);
        return ArchiveChanging(databases);
    }

    /// <returns>See <see cref="FinishWithoutPause"/>.</returns>
    private bool ArchiveChanging(BusyDatabases databases)
    {
        var growing = _changingPaths.Where(path => !databases.Changes(path)).ToList() is [var only] ? only : null;
        var isAppendOnly = growing is null;
        var replaced = new List<string>();
        Walk(entry =>
        {
            if (entry.IsFile && databases.HasFile(entry.Path)) replaced.Add(entry.Path);
            else if (entry.IsFile && entry.Path == growing) isAppendOnly = StreamGrowing(entry, databases);
            else CatchUp(entry, mustStream: true);
        });
        if (databases.AreWhole is null) databases.Take(readOtherBytes: () => 0);
        var archived = _isDirectoryByPath;
        foreach (var path in replaced) archived.Remove(path);
        var isWhole = isAppendOnly && databases.AreWhole == true && IsRestConstant();
        if (isWhole)
        {
            // The other entries must not have changed between their visit and the moment.
            Walk(_ => { });
            isWhole = IsRestConstant() && archived.Keys.All(_isDirectoryByPath.ContainsKey);
            _isDirectoryByPath = archived;
        }

        databases.AddTo(_archive, archived, _buffer);
        return isWhole;

        bool IsRestConstant() =>
            _uncommitted is null && _changingPaths.All(path => path == growing || databases.Changes(path));
    }

    /// <returns>Whether the file was only appended to, so that the archive has a state that it once had.</returns>
    private bool StreamGrowing(VolumeEntry entry, BusyDatabases databases)
    {
        if (entry.Describe(_buffer, out var opened) is not { } start) return false;
        using var content = opened;
        if (content is null) return false;

        // Hashed before the size is chosen, since a later write to the start could refer to data beyond that size.
        var startHash = _archive.HashOf(start, content);
        var header = start with { SizeBytes = databases.Take(() => RandomAccess.GetLength(content)) };
        staging.Remove(entry.Path);
        _archive.Add(header, content, entry.Version, isSettled: false, hasLinks: false);
        if (SqliteSnapshot.HasSignature(content) || header.SizeBytes < start.SizeBytes) return false;
        return _archive.HashOf(start, content) == startHash && _archive.HasStartOf(header, content);
    }

    // A transaction without a journal cannot be undone, so a pause that has met one is repeated.
    private string? StageDuringPause(IVolumeWriters writers)
    {
        var startedAt = _time.GetTimestamp();
        while (true)
        {
            string? obstacle = null;
            if (writers.Pause(pause => obstacle = StageLastChanges(pause)) is { } missedPause)
            {
                _hasMissedPause = true;
                return missedPause;
            }

            if (obstacle is not null || _uncommitted is null) return obstacle;
            _changing = _uncommitted;
            if (_time.GetElapsedTime(startedAt) > CommitTimeout) return "it has uncommitted pages and no journal";
            Thread.Sleep(CommitInterval);
        }
    }

    // Nothing is sent meanwhile, so that a slow network cannot prolong the pause.
    private string? StageLastChanges(ProcessPause pause)
    {
        const string Unpaused = "its writer is not a container that mounts the claim";
        var pausedAt = _time.GetUtcNow();
        Thread.Sleep(ClockTick);
        _uncommitted = null;
        string? obstacle = null;
        var found = new Dictionary<string, bool>(_isDirectoryByPath.Count);
        VolumeEntry.Walk(root, Visit, leave: RequireUnchanged);
        _isDirectoryByPath = found;
        return obstacle;

        void Visit(VolumeEntry entry)
        {
            onRead(0);
            found[entry.Path] = entry.IsDirectory;
            if (obstacle is not null || !pause.IsHeld) return;
            if (_databases.Contains(entry.Path)) FindUncommitted(entry);
            if (IsCurrent(entry) && !_stagedDuringPause.Contains(entry.Path)) return;
            if (!staging.TryReserve(entry))
            {
                Fail(entry, "the node has no room for a copy of it");
                return;
            }

            if (entry.Describe(_buffer, out var content) is { } header)
            {
                using var owned = content;
                if (content is not null && RecordDatabase(entry, content)) FindUncommitted(entry);
                staging.Update(entry, header, content, isSettled: true, () => pause.IsHeld, isPaused: true);
                if (content is not null) _stagedDuringPause.Add(entry.Path);
            }

            if (!pause.IsHeld) _changing = entry.Path;
            else if (entry.Refresh()?.Version != entry.Version) Fail(entry, Unpaused);
            else RequireUnchanged(entry);
        }

        void RequireUnchanged(VolumeEntry entry)
        {
            if (obstacle is null && pause.IsHeld && HasChangedSince(entry, pausedAt)) Fail(entry, Unpaused);
        }

        void Fail(VolumeEntry entry, string reason)
        {
            _changing = entry.Path;
            obstacle = reason;
        }
    }

    private void Walk(Action<VolumeEntry> visit)
    {
        var settledBefore = _time.GetUtcNow() - SettleTime;
        var found = new Dictionary<string, bool>(_isDirectoryByPath.Count);
        string? file = null;
        string? directory = null;
        _changingPaths.Clear();
        _uncommitted = null;
        VolumeEntry.Walk(root, Visit, Leave);
        _isDirectoryByPath = found;
        _changing = file ?? directory;

        void Visit(VolumeEntry entry)
        {
            onRead(0);
            found[entry.Path] = entry.IsDirectory;
            visit(entry);
            if (_databases.Contains(entry.Path)) FindUncommitted(entry);

            // A copy that has taken long may have met a write.
            var isConstant = !HasChangedSince(entry, settledBefore) && IsCurrent(entry)
                && (!entry.IsFile || entry.Refresh()?.Version == entry.Version);
            if (isConstant) return;
            _changingPaths.Add(entry.Path);
            if (entry.IsDirectory) directory ??= entry.Path;
            else file ??= entry.Path;
        }

        void Leave(VolumeEntry entry)
        {
            if (!HasChangedSince(entry, settledBefore)) return;
            _changingPaths.Add(entry.Path);
            directory ??= entry.Path;
        }
    }

    private void StreamIfIdle(VolumeEntry entry)
    {
        if (!entry.IsFile || !HasChangedSince(entry, _time.GetUtcNow() - BusyPeriod)) Copy(entry, isStreamed: true);
    }

    /// <param name="mustStream">Whether to send even a changing file, if there is no room for it.</param>
    private void CatchUp(VolumeEntry entry, bool mustStream)
    {
        if (IsCurrent(entry)) return;
        if (entry.IsFile && staging.TryReserve(entry)) Copy(entry, isStreamed: false);
        else if (!entry.IsFile || mustStream || IsSettled(entry)) Copy(entry, isStreamed: true);
    }

    private void Copy(VolumeEntry entry, bool isStreamed)
    {
        var isSettled = IsSettled(entry);
        if (entry.Describe(_buffer, out var opened) is not { } header) return;
        using var content = opened;
        if (content is not null) RecordDatabase(entry, content);
        if (content is not null && isSettled) OpenFiles.WriteBack(content);
        if (isStreamed)
        {
            staging.Remove(entry.Path);
            _archive.Add(header, content, entry.Version, isSettled, entry.Status.LinkCount > 1);
            return;
        }

        staging.Update(entry, header, content, isSettled, () =>
        {
            onRead(0);
            return true;
        });
    }

    /// <returns>Whether it is a SQLite database that was not known yet.</returns>
    private bool RecordDatabase(VolumeEntry entry, SafeFileHandle content) =>
        SqliteSnapshot.HasSignature(content) && _databases.Add(entry.Path);

    private void FindUncommitted(VolumeEntry entry)
    {
        if (SqliteSnapshot.IsWrittenWithoutJournal(entry.Parent, entry.Name)) _uncommitted ??= entry.Path;
    }

    private VolumeEntry WaitUntilSettled(VolumeEntry entry)
    {
        if (!IsSettled(entry)) Thread.Sleep(SettleTime + ClockTick);
        return entry.Refresh() is { IsFile: true } settled ? settled : entry;
    }

    private bool IsCurrent(VolumeEntry entry) =>
        staging.Find(entry.Path) is null ? _archive.Has(entry) : staging.Has(entry);

    private bool IsSettled(VolumeEntry entry) => !HasChangedSince(entry, _time.GetUtcNow() - SettleTime);

    // A ctime in the future is from before the clock was set back.
    private bool HasChangedSince(VolumeEntry entry, DateTimeOffset since) =>
        entry.ChangedAt > since && entry.ChangedAt <= _time.GetUtcNow() + SettleTime;
}
