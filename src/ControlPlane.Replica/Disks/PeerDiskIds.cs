using ControlPlane.Raft;
using ControlPlane.Replica.Codecs;
using ControlPlane.Wal.Storage;
using MessagePack;

namespace ControlPlane.Replica.Disks;

/// <summary>
/// Persists the disk ID of each peer that has connected. It detects a wiped member between its first connection and the
/// time its disk ID is added to the configuration.
/// </summary>
internal sealed class PeerDiskIds
{
    private const string FileName = "peers";

    private readonly Lock _gate = new();
    private readonly IStorageDirectory _directory;
    private readonly Dictionary<ReplicaId, ulong> _disks;

    public PeerDiskIds(IStorageDirectory directory)
    {
        _directory = directory;
        _disks = CheckedFile.Read(directory, FileName) is { } bytes ? Pack.Read(bytes, Read) : [];
    }

    /// <summary>Checks a peer's disk ID. On first contact, records the ID durably before returning.</summary>
    /// <returns>False if the peer connected with another disk ID earlier.</returns>
    public bool TryRegister(ReplicaId member, ulong diskId)
    {
        lock (_gate)
        {
            if (_disks.TryGetValue(member, out var known)) return known == diskId;
            CheckedFile.Write(
                _directory, FileName,
                Pack.Write(new Dictionary<ReplicaId, ulong>(_disks) { [member] = diskId }, Write));
            _disks.Add(member, diskId);
            return true;
        }
    }

    /// <summary>Returns a peer's disk ID, or 0 if it has never connected.</summary>
    public ulong DiskOf(ReplicaId member)
    {
        lock (_gate) return _disks.GetValueOrDefault(member);
    }

    private static void Write(ref MessagePackWriter writer, Dictionary<ReplicaId, ulong> disks) =>
        Pack.WriteList(ref writer, disks, static (ref MessagePackWriter w, KeyValuePair<ReplicaId, ulong> disk) =>
        {
            w.WriteArrayHeader(2);
            w.Write(disk.Key.Value);
            w.Write(disk.Value);
        });

    private static Dictionary<ReplicaId, ulong> Read(ref MessagePackReader reader) =>
        new(Pack.ReadList(ref reader, static (ref MessagePackReader r) =>
    {
        Pack.Expect(ref r, 2);
        return new KeyValuePair<ReplicaId, ulong>(new ReplicaId(r.ReadUInt64()), r.ReadUInt64());
    }));
}
