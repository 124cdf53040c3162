using ControlPlane.Raft;
using ControlPlane.Replica.Core;
using ControlPlane.Replica.Disks;
using ControlPlane.Simulation.Checking;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Simulation.Clusters;

/// <summary>
/// Simulates the WAL writer thread in virtual time. Writes everything queued, in order, with one fsync, while later
/// writes wait for the next round. Retries if the disk is full.
/// </summary>
internal sealed class LogWriter(
    SimulatedCluster cluster, SimulatedMember member, SimulatedProcess process, MemberDisk disk)
{
    private const int FullDiskPauseMicroseconds = 1_000_000;

    private readonly Queue<Work> _waiting = new();
    private readonly List<LogWrite> _written = [];
    private bool _isWorking;
    private bool _isFull;

    /// <summary>The size of the entries that are in memory but not yet on disk.</summary>
    public long PendingBytes { get; private set; }

    public void Write(LogWrite write)
    {
        PendingBytes += SizeOf(write);
        Add(new Work(write, null));
    }

    public void Compact(LogIndex newBase) => Add(new Work(null, newBase));

    private void Add(Work work)
    {
        _waiting.Enqueue(work);
        if (_isWorking) return;
        _isWorking = true;
        Later(WriteAll);
    }

    private void WriteAll()
    {
        while (_waiting.TryPeek(out var work))
        {
            if (!TryDo(work)) break;
            _waiting.Dequeue();
        }

        Later(SyncAll);
    }

    private bool TryDo(Work work)
    {
        try
        {
            if (work.Write is { } write)
            {
                disk.Write(write);
                _written.Add(write);
                SetFull(null);
            }
            else
            {
                disk.Compact(work.NewBase!.Value);
            }

            return true;
        }
        catch (StorageFullException full)
        {
            Guarantee.That(member.Directory.IsFull || member.Directory.HasFailed,
                $"{member.Name} has space for its log");
            SetFull(full.Message);
            if (work.NewBase is not null) SetFull(null);
            // Compaction is retried after the next snapshot.
            return work.NewBase is not null;
        }
    }

    private void SetFull(string? problem)
    {
        if (_isFull == problem is not null) return;
        _isFull = problem is not null;
        member.Post(new ReplicaInput.DiskFull(problem));
    }

    private void SyncAll()
    {
        if (_written.Count > 0)
        {
            disk.Sync();
            for (var i = 0; i < _written.Count; i++) member.Durable.Synced();
            member.Post(new ReplicaInput.Durable(_written[^1].Number));
            foreach (var write in _written) PendingBytes -= SizeOf(write);
            _written.Clear();
        }

        if (_waiting.Count == 0) _isWorking = false;
        else if (_isFull) member.After(process, FullDiskPauseMicroseconds, WriteAll);
        else Later(WriteAll);
    }

    private static long SizeOf(LogWrite write) => write.Entries.Sum(static entry => (long)entry.SizeBytes);

    private void Later(Action work) => member.After(process, cluster.DiskDelay(member), work);

    private readonly record struct Work(LogWrite? Write, LogIndex? NewBase);
}
