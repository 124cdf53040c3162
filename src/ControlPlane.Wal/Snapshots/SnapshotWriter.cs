using ControlPlane.Wal.Storage;

namespace ControlPlane.Wal.Snapshots;

/// <summary>
/// Writes a new snapshot. It exists once <see cref="Complete"/> returns, and is discarded if the writer is disposed
/// first.
/// </summary>
public sealed class SnapshotWriter : IDisposable
{
    private readonly SnapshotStore _store;
    private readonly PendingFile _file;
    private readonly SnapshotInfo _info;
    private readonly UncachedAppender _appender;
    private readonly SnapshotEncoder _encoder;

    internal SnapshotWriter(SnapshotStore store, PendingFile file, SnapshotInfo info)
    {
        _store = store;
        _file = file;
        _info = info;
        _appender = new UncachedAppender(file);
        _encoder = new SnapshotEncoder(_appender.Append);
        _encoder.Begin(info);
    }

    /// <summary>Appends content.</summary>
    /// <exception cref="StorageFullException">The write failed. Dispose the writer.</exception>
    public void Write(ReadOnlySpan<byte> content) => _encoder.Write(content);

    /// <summary>Makes the snapshot durable, and deletes all older ones but one.</summary>
    /// <exception cref="StorageFullException">The write failed. The older snapshots are kept.</exception>
    public void Complete()
    {
        _encoder.End();
        _appender.End();
        _store.Commit(_file, _info);
    }

    /// <summary>Deletes the written data, unless it was completed.</summary>
    public void Dispose() => _file.Dispose();
}
