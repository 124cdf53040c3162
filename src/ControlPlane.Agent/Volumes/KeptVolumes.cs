using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using ControlPlane.Agent.Linux;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.VolumeCopies;

namespace ControlPlane.Agent.Volumes;

/// <summary>
/// Stores each <see cref="KeptVolume"/> as the directory <c>.ID</c> and the record <c>.ID.json</c>, beside the live
/// volumes, so that keeping one is a rename (ADR 262). It exists while it has both. Thread-safe.
/// </summary>
internal sealed class KeptVolumes(string root)
{
    private const string ErasingSuffix = ".erasing", RecordSuffix = ".json";

    // Static, because the volume manager, the sessions and the collector have separate instances.
    private static readonly Lock Changes = new();

    public string Root => root;

    public string PathOf(KeptVolume kept) => Path.Combine(root, $".{kept.Id}");

    /// <summary>Returns them oldest first.</summary>
    public List<KeptVolume> List()
    {
        lock (Changes)
        {
            return
            [
                .. from record in EntriesEndingIn(RecordSuffix)
                   where Directory.Exists(record[..^RecordSuffix.Length])
                   from kept in Read(record)
                   orderby kept.RemovedAt
                   select kept,
            ];
        }
    }

    /// <exception cref="IOException">It has been erased.</exception>
    public KeptVolume Get(string id) => List().Find(kept => kept.Id == id)
        ?? throw new IOException($"{id} has been erased; see `controlplane backup histories`");

    /// <summary>Moves a volume's directory, below which nothing may be mounted.</summary>
    public void Keep(PersistentVolume volume, string directory, DateTimeOffset now)
    {
        var id = KeptVolume.IdPrefix + RandomNumberGenerator.GetHexString(10, lowercase: true);
        var claim = volume.Spec.ClaimRef;
        var team = volume.Metadata.Annotations?.GetValueOrDefault(LocalVolumeAnnotations.NamespaceUid);
        var kept = new KeptVolume(id, claim?.Namespace ?? "", team ?? volume.Metadata.Uid,
            claim?.Name ?? volume.Metadata.Name, now, DiskUsage.Of(directory))
        {
            Size = volume.Spec.Capacity?.GetValueOrDefault("storage"),
            StorageClassName = volume.Spec.StorageClassName,
            AccessModes = volume.Spec.AccessModes,
        };
        var record = Encoding.UTF8.GetString(Serialize([kept]));
        lock (Changes)
        {
            AtomicFile.Write(PathOf(kept) + RecordSuffix, record, AtomicFile.OwnerOnly, Durability.PowerLoss);
            AtomicFile.PublishDirectory(directory, PathOf(kept));
        }
    }

    public void Erase(KeptVolume kept)
    {
        var path = PathOf(kept);
        lock (Changes)
        {
            // The rename comes first, so that no restore reads only a part of the files.
            if (!Directory.Exists(path)) return;
            AtomicFile.PublishDirectory(path, path + ErasingSuffix);
            File.Delete(path + RecordSuffix);
        }

        RecursiveDelete.Delete(path + ErasingSuffix);
    }

    /// <summary>Deletes what an interrupted call has left.</summary>
    public void CleanUp()
    {
        foreach (var directory in EntriesEndingIn(ErasingSuffix)) RecursiveDelete.Delete(directory);
        lock (Changes)
        {
            foreach (var record in EntriesEndingIn(RecordSuffix))
            {
                if (!Directory.Exists(record[..^RecordSuffix.Length])) File.Delete(record);
            }
        }
    }

    public static byte[] Serialize(List<KeptVolume> all) =>
        JsonSerializer.SerializeToUtf8Bytes(all, BackupHistoryJson.Default.ListKeptVolume);

    private static List<KeptVolume> Read(string record) =>
        JsonSerializer.Deserialize(File.ReadAllBytes(record), BackupHistoryJson.Default.ListKeptVolume)!;

    private string[] EntriesEndingIn(string suffix) =>
        Directory.Exists(root) ? Directory.GetFileSystemEntries(root, $".{KeptVolume.IdPrefix}*{suffix}") : [];
}
