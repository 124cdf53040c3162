using ControlPlane.Replica.Disks;
using ControlPlane.Wal.Snapshots;

namespace ControlPlane.Replica.Peers;

/// <summary>
/// Retains a partially received snapshot after a connection failure, so that the transfer can resume. Otherwise a large
/// snapshot might never complete over an unreliable link.
/// </summary>
/// <remarks>
/// Tracks one snapshot, in memory only. After a restart the snapshot store deletes the file and the transfer starts
/// over. Thread-safe.
/// </remarks>
internal sealed class PartialSnapshotCache(MemberDisk disk) : IDisposable
{
    private readonly Lock _gate = new();
    private (SnapshotFingerprint Label, SnapshotReceiver Receiver)? _kept;

    /// <summary>
    /// Resumes the partial transfer of this file, or starts a new one. The caller must pass the receiver to
    /// <see cref="Retain"/> or dispose it.
    /// </summary>
    public SnapshotReceiver ResumeOrStart(SnapshotFingerprint label)
    {
        lock (_gate)
        {
            var kept = _kept;
            _kept = null;
            if (kept?.Label == label) return kept.Value.Receiver;
            kept?.Receiver.Dispose();
            return disk.ReceiveSnapshot();
        }
    }

    /// <summary>Retains the receiver after its connection failed.</summary>
    public void Retain(SnapshotFingerprint label, SnapshotReceiver receiver)
    {
        lock (_gate)
        {
            _kept?.Receiver.Dispose();
            _kept = (label, receiver);
        }
    }

    public void Dispose()
    {
        lock (_gate)
        {
            _kept?.Receiver.Dispose();
            _kept = null;
        }
    }
}
