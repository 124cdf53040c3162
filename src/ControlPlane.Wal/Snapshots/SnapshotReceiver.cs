using ControlPlane.Wal.Storage;

namespace ControlPlane.Wal.Snapshots;

/// <summary>
/// Receives a snapshot file from a peer, in sequential chunks. The snapshot exists once <see cref="Complete"/> returns.
/// </summary>
public sealed class SnapshotReceiver : IDisposable
{
    private readonly SnapshotStore _store;
    private readonly PendingFile _file;

    internal SnapshotReceiver(SnapshotStore store, PendingFile file)
    {
        _store = store;
        _file = file;
    }

    /// <summary>
    /// The number of bytes received. This is the offset of the next chunk, at which an interrupted transfer resumes.
    /// </summary>
    public long Received => _file.Length;

    /// <summary>Writes the chunk at <paramref name="offset"/>, skipping bytes that were already received.</summary>
    /// <returns>False if the offset is past <see cref="Received"/>. Resend from there.</returns>
    /// <exception cref="StorageFullException">The write failed. Dispose the receiver.</exception>
    public bool TryWrite(long offset, ReadOnlySpan<byte> bytes)
    {
        if (offset > Received) return false;
        var known = Received - offset;
        if (known < bytes.Length) _file.Append(bytes[(int)known..]);
        return true;
    }

    /// <summary>
    /// Lets the caller read the received file, verifies all of it, and commits it like
    /// <see cref="SnapshotWriter.Complete"/>.
    /// </summary>
    /// <param name="read">Reads the content. If it throws, nothing changes.</param>
    /// <returns>The result of <paramref name="read"/>.</returns>
    /// <exception cref="DamagedException">
    /// The file is incomplete or corrupt. Nothing has changed: dispose the receiver and start again.
    /// </exception>
    public T Complete<T>(Func<SnapshotReader, T> read)
    {
        // Do not dispose the reader: this object owns the file.
        var reader = new SnapshotReader(_file.File, _file.FullPath);
        var content = read(reader);
        reader.Verify();
        _store.Commit(_file, reader.Info);
        return content;
    }

    /// <summary>Deletes the received data, unless it was completed.</summary>
    public void Dispose() => _file.Dispose();
}
