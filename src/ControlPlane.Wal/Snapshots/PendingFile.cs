using ControlPlane.Wal.Storage;

namespace ControlPlane.Wal.Snapshots;

/// <summary>A file that is written under a temporary name, and then either renamed or deleted.</summary>
internal sealed class PendingFile : IDisposable
{
    // Sync incrementally. The WAL shares the disk, and its fsyncs would stall for seconds behind one of gigabytes.
    private const long UnsyncedBytesMax = 8 << 20;

    private readonly IStorageDirectory _directory;
    private readonly string _name;
    private readonly IStorageFile _file;
    private bool _isFinished;
    private long _syncedLength;

    // Linux reports a writeback error only once, so a later fsync would succeed.
    private IOException? _syncFailure;

    /// <exception cref="StorageFullException">The file could not be created.</exception>
    public PendingFile(IStorageDirectory directory, string name)
    {
        _directory = directory;
        _name = name;
        try
        {
            _file = directory.Create(name);
        }
        catch (IOException exception)
        {
            throw new StorageFullException($"create {FullPath}", exception);
        }
    }

    public IStorageFile File => _file;

    public long Length { get; private set; }

    public string FullPath => Path.Combine(_directory.Path, _name);

    public void Append(ReadOnlySpan<byte> bytes, bool isUncached = false)
    {
        try
        {
            if (isUncached) _file.WriteUncached(Length, bytes);
            else _file.Write(Length, bytes);
            Length += bytes.Length;
        }
        catch (IOException exception)
        {
            throw new StorageFullException($"write {FullPath} at offset {Length}", exception);
        }

        if (Length - _syncedLength >= UnsyncedBytesMax) Sync();
    }

    /// <summary>
    /// Syncs the file, renames it and syncs the directory. After a crash the file is either complete or absent.
    /// </summary>
    public void Commit(string name)
    {
        Sync();

        // No acknowledged data depends on this file yet. Unlike a failed WAL fsync, this loses only the snapshot.
        if (_syncFailure is not null) throw new StorageFullException($"sync {FullPath}", _syncFailure);
        try
        {
            _directory.Rename(_name, name);
            _isFinished = true;
            _directory.Sync();
        }
        catch (IOException exception)
        {
            throw new StorageFailedException($"rename {FullPath} to {name}", exception);
        }
    }

    public void Dispose()
    {
        _file.Dispose();
        if (_isFinished) return;
        _isFinished = true;
        try
        {
            if (_directory.Exists(_name)) _directory.Delete(_name);
        }
        catch (IOException)
        {
            // Leftover files are deleted when the snapshot store is next opened. Report the original failure instead.
            return;
        }
    }

    private void Sync()
    {
        _syncedLength = Length;
        try
        {
            _file.Sync();
        }
        catch (IOException exception)
        {
            _syncFailure ??= exception;
        }
    }
}
