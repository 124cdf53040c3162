using ControlPlane.Store.States;
using ControlPlane.Wal.Storage;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Replica.Histories;

/// <summary>Runs a <see cref="HistoryArchive"/> in the data directory, so that no write waits for it.</summary>
internal sealed class ArchiveThread : IDisposable
{
    private const string FileName = "history.scratch";

    // History can stay in memory, so it must not take the space that the WAL and the next snapshot need.
    private const long ReservedBytes = 256 << 20;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(5);

    private readonly ReplicaOptions _options;
    private readonly Func<StoreView> _latest;
    private readonly HistoryArchive _archive;
    private readonly AutoResetEvent _due = new(false);
    private readonly ManualResetEventSlim _stopping = new();
    private Thread? _thread;
    private bool _isFailing;

    // While this is true, the thread owns the archive. Otherwise the caller of Poll does.
    private volatile bool _isWorking;

    public ArchiveThread(ReplicaOptions options, Func<StoreView> latest)
    {
        _options = options;
        _latest = latest;
        _archive = new HistoryArchive(CreateFile, problem => options.Logger.LogError(
            "history is unreadable, so clients that need it will relist; check the disk of {Directory}: {Problem}",
            options.DataDirectory, problem.Message));
    }

    /// <summary>Wakes the thread if there is work. Does not block. Not thread-safe.</summary>
    public void Poll()
    {
        if (_isWorking || !_archive.IsDue(_latest())) return;
        _isWorking = true;
        _due.Set();
        if (_thread is not null) return;
        _thread = new Thread(Run) { Name = "history writer", IsBackground = true };
        _thread.Start();
    }

    public void Dispose()
    {
        _stopping.Set();
        _due.Set();
        _thread?.Join();
        _archive.Dispose();
        _due.Dispose();
        _stopping.Dispose();
    }

    private void Run()
    {
        try
        {
            while (_due.WaitOne() && !_stopping.IsSet)
            {
                if (!TryArchive()) _stopping.Wait(RetryDelay);
                _isWorking = false;
            }
        }
        catch (Exception bug)
        {
            _options.Fatal(bug);
        }
    }

    private bool TryArchive()
    {
        try
        {
            while (!_stopping.IsSet && _archive.IsDue(_latest())) _archive.Step(_latest());
            _isFailing = false;
        }
        catch (Exception problem) when (problem is IOException or UnauthorizedAccessException)
        {
            if (!_isFailing) _options.Logger.LogWarning("history stays in memory: {Problem}", problem.Message);
            _isFailing = true;
        }

        return !_isFailing;
    }

    // The file is unlinked at once, so that neither a crash nor a copy of the directory leaves history behind.
    private IStorageFile CreateFile()
    {
        var directory = new DiskDirectory(_options.DataDirectory);
        var neededBytes = ReservedBytes + (2 * _latest().LiveBytes);
        if (new DriveInfo(directory.Path).AvailableFreeSpace < neededBytes)
        {
            throw new IOException($"{directory.Path} has less than {neededBytes >> 20} MiB free; free up disk space");
        }

        var file = directory.Create(FileName);
        try
        {
            directory.Delete(FileName);
            return file;
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }
}
