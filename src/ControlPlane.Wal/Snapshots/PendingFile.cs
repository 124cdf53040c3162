using ControlPlane.Wal.Storage;

namespace ControlPlane.Wal.Snapshots;

/// <summary>A file that grows under a temporary name and takes its own at the end, or goes.</summary>
internal sealed class PendingFile : IDisposable
{
    // The log shares the disk: its syncs would wait for seconds behind one sync of gigabytes.
    private const long UnsyncedBytesMax = 8 << 20;

    private readonly IStorageDirectory _directory;
    private readonly string _name;
    private readonly IStorageFile _file;
    private bool _isSettled;
    private long _syncedLength;

    // Linux reports a failed write-back once; a later sync would say that all is well.
    private IOException? _syncFailure;

    /// <exception cref="StorageFullException">It could not be made.</exception>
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
            throw new StorageFullException($"make {FullPath}", exception);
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

    /// <summary>Syncs, takes the name, syncs the directory: after a crash there is the whole file or none.</summary>
    public void Settle(string name)
    {
        Sync();

        // No promise depends on this file yet, so unlike a failed sync of the log this one costs only the snapshot.
        if (_syncFailure is not null) throw new StorageFullException($"sync {FullPath}", _syncFailure);
        try
        {
            _directory.Rename(_name, name);
            _isSettled = true;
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
        if (_isSettled) return;
        _isSettled = true;
        try
        {
            if (_directory.Exists(_name)) _directory.Delete(_name);
        }
        catch (IOException)
        {
            // Left-overs are removed when the shelf is opened next; what is reported is the failure that led here.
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
