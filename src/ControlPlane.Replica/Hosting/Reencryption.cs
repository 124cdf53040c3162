using ControlPlane.Replica.Disks;
using ControlPlane.Store.Commands;
using ControlPlane.Wal.Members;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Replica.Hosting;

/// <summary>
/// Replaces a running member's log segments and snapshots, so that none has a Secret in plaintext or with an earlier
/// key. A marker file names the key once that is done; if it is lost, the work is repeated.
/// </summary>
internal sealed class Reencryption
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);

    private readonly MemberStorage _storage;
    private readonly DiskEncryption _encryption;
    private readonly TimeProvider _time;
    private readonly string _marker;
    private volatile Completion? _completed;
    private int _isSnapshotRequested;

    /// <summary>Call this after recovery.</summary>
    /// <exception cref="UnusableDataDirectoryException">The directory's key is missing.</exception>
    public Reencryption(ReplicaOptions options, MemberStorage storage, DiskEncryption encryption)
    {
        _storage = storage;
        _encryption = encryption;
        _time = options.TimeProvider;
        _marker = Path.Combine(options.DataDirectory, "encrypted-with");
        if (storage.Log.Last.Index == 0 && encryption.Keys.Active is { } first)
        {
            _completed = new(first.Id, 0, IsMarked: false);
        }
        else if (File.Exists(_marker) && File.ReadAllText(_marker) is { Length: > 0 } id)
        {
            // The key is required even if there is no Secret yet, or the next one would be written in plaintext.
            _completed = new(encryption.Keys.Find(id).Id, 0, IsMarked: true);
        }
    }

    /// <summary>The active key's ID if every Secret on the disk is encrypted with it, and otherwise null.</summary>
    public string? KeyId => _encryption.IsAllowed && _completed is { } completed
        && completed.KeyId == _encryption.Keys.Active?.Id && completed.StaleCount == _encryption.StaleCount
            ? completed.KeyId : null;

    /// <summary>Returns true once for each snapshot that is needed.</summary>
    public bool TakeSnapshotRequest() =>
        Volatile.Read(ref _isSnapshotRequested) == 1 && Interlocked.Exchange(ref _isSnapshotRequested, 0) == 1;

    /// <summary>Does nothing if encryption is off or the work is done. Not thread-safe.</summary>
    /// <exception cref="IOException">The disk is full.</exception>
    public async Task RunAsync(IReplicatedStore store, DiskThread disk, CancellationToken cancellationToken)
    {
        if (!_encryption.IsAllowed || _encryption.Keys.Active is not { } key) return;
        if (KeyId is null)
        {
            var next = new Completion(key.Id, _encryption.StaleCount, IsMarked: false);
            File.Delete(_marker);
            try
            {
                await ReplaceFilesAsync(store, disk, cancellationToken);
            }
            catch (StorageFullException full)
            {
                throw new IOException(full.Message, full);
            }

            _completed = next;
        }

        if (_completed is not { IsMarked: false } completed) return;
        await File.WriteAllTextAsync(_marker, completed.KeyId, CancellationToken.None);
        _completed = completed with { IsMarked = true };
    }

    private async Task ReplaceFilesAsync(IReplicatedStore store, DiskThread disk, CancellationToken cancellationToken)
    {
        ulong last = 0;
        await disk.RunAsync(() => last = _storage.Log.StartFreshSegment()).WaitAsync(cancellationToken);

        // Two later snapshots displace the old ones. Each needs an entry of its own, also in an idle cluster.
        while (_storage.Snapshots.Points.Count(point => point.Index > last) < 2)
        {
            if (Volatile.Read(ref _isSnapshotRequested) == 0
                && await store.ProposeAsync(new Transaction([], [], []), cancellationToken)
                    is ProposalOutcome.Committed)
            {
                Volatile.Write(ref _isSnapshotRequested, 1);
            }

            await Task.Delay(PollInterval, _time, cancellationToken);
        }

        Volatile.Write(ref _isSnapshotRequested, 0);
        // A read completes only after a received snapshot is installed, so the log reaches beyond the index.
        await store.ReadAsync(cancellationToken);
        await disk.RunAsync(() => _storage.Log.Purge(last)).WaitAsync(cancellationToken);
    }

    private sealed record Completion(string KeyId, long StaleCount, bool IsMarked);
}
