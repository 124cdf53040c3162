using ControlPlane.Raft;
using ControlPlane.Replica.Core;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Replica.Disks;

/// <summary>
/// The WAL writer thread. Drains its queue, writes everything and then calls fsync once (group commit).
/// </summary>
internal sealed class DiskThread : IDisposable
{
    private static readonly TimeSpan FullDiskRetryDelay = TimeSpan.FromSeconds(1);

    // Unbounded, because the replica loop must never block. The Raft core limits the bytes that are not yet durable.
    private readonly Queue<Work> _work = [];
    private readonly CancellationTokenSource _stopping = new();
    private readonly MemberDisk _disk;
    private readonly Action<ulong> _durable;
    private readonly Action<Exception> _fatal;
    private readonly Action<string?> _onDiskFull;
    private readonly Thread _thread;

    /// <param name="durable">Called with the number of the latest durable write.</param>
    /// <param name="fatal">Called once if the thread fails and exits.</param>
    /// <param name="onDiskFull">
    /// Called with the error when the disk is full, and with null when space is available again.
    /// </param>
    public DiskThread(MemberDisk disk, Action<ulong> durable, Action<Exception> fatal, Action<string?> onDiskFull)
    {
        _disk = disk;
        _durable = durable;
        _fatal = fatal;
        _onDiskFull = onDiskFull;
        _thread = new Thread(Run) { Name = "log writer", IsBackground = true };
        _thread.Start();
    }

    public void Write(LogWrite write) => Add(new Work(write, null));

    public void Compact(LogIndex newBase) => Add(new Work(null, () => CompactNow(newBase)));

    /// <summary>Runs an action after the queued writes. Never completes if the thread stops first.</summary>
    /// <exception cref="StorageFullException">The action threw it. Any other exception is fatal.</exception>
    public Task RunAsync(Action action)
    {
        var completion = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Add(new Work(null, () =>
        {
            try
            {
                action();
                completion.SetResult();
            }
            catch (StorageFullException full)
            {
                completion.SetException(full);
            }
        }));
        return completion.Task;
    }

    /// <summary>Stops the thread after its current write. Queued writes are discarded.</summary>
    public void Dispose()
    {
        _stopping.Cancel();
        lock (_work) Monitor.Pulse(_work);
        _thread.Join();
        _stopping.Dispose();
    }

    private void Run()
    {
        try
        {
            while (true)
            {
                if (!TryDequeue(out var work, waits: true)) return;
                ulong written = 0;
                do
                {
                    if (work.Write is { } write)
                    {
                        WriteWithRetry(write, written);
                        written = write.Number;
                    }
                    else
                    {
                        work.Action!();
                    }
                }
                while (TryDequeue(out work, waits: false));
                Sync(written);
            }
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            return;
        }
        catch (Exception exception)
        {
            _fatal(exception);
        }
    }

    private void Add(Work work)
    {
        lock (_work)
        {
            _work.Enqueue(work);
            // The single consumer waits only when the queue is empty.
            if (_work.Count == 1) Monitor.Pulse(_work);
        }
    }

    private bool TryDequeue(out Work work, bool waits)
    {
        lock (_work)
        {
            while (waits && _work.Count == 0 && !_stopping.IsCancellationRequested) Monitor.Wait(_work);
            work = default;
            return !_stopping.IsCancellationRequested && _work.TryDequeue(out work);
        }
    }

    private void Sync(ulong written)
    {
        if (written == 0) return;
        _disk.Sync();
        _durable(written);
    }

    private void WriteWithRetry(LogWrite write, ulong written)
    {
        for (var isFirst = true; ; isFirst = false)
        {
            try
            {
                _disk.Write(write);
                if (!isFirst) _onDiskFull(null);
                return;
            }
            catch (StorageFullException full)
            {
                // Nothing is lost: earlier writes are synced, and this one is retried until there is space. New
                // proposals are rejected meanwhile.
                if (isFirst) Sync(written);
                _onDiskFull(full.Message);
                if (_stopping.Token.WaitHandle.WaitOne(FullDiskRetryDelay))
                {
                    _stopping.Token.ThrowIfCancellationRequested();
                }
            }
        }
    }

    private void CompactNow(LogIndex newBase)
    {
        try
        {
            _disk.Compact(newBase);
        }
        catch (StorageFullException full)
        {
            // Compaction is retried after the next snapshot.
            _onDiskFull(full.Message);
            _onDiskFull(null);
        }
    }

    private readonly record struct Work(LogWrite? Write, Action? Action);
}
