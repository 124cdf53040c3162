using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace ControlPlane.Agent.Volumes.External;

/// <summary>
/// What the agent may have done to one volume. Each step is saved before it is taken, so that the next agent can undo
/// it without the pod or the PersistentVolume. It has no secrets.
/// </summary>
/// <param name="Key">See <see cref="MountRequest.Key"/>.</param>
/// <param name="Driver">Null for NFS.</param>
/// <param name="IsInUse">Whether the node's <c>volumesInUse</c> may list it.</param>
/// <param name="AttachmentUid">The VolumeAttachment under which it was mounted, or null.</param>
/// <param name="StagingPath">Where it may be staged, or null.</param>
/// <param name="SizeBytes">The size up to which no expansion is due.</param>
internal sealed record MountRecord(
    string Key, string? Driver, string Handle, ImmutableList<Publication> Publications, bool IsInUse = false,
    string? AttachmentUid = null, string? StagingPath = null, long SizeBytes = 0);

/// <summary>A path at which a volume may be mounted for a pod.</summary>
/// <param name="VolumeName">The name in the pod's spec.</param>
/// <param name="BootId">The boot in which the setup was completed, or null if it was not.</param>
/// <param name="IsMountPoint">Whether that left a mount. Some drivers only write files.</param>
internal sealed record Publication(
    string PodUid, string VolumeName, string Target, string? BootId = null, bool IsMountPoint = false);

/// <summary>A record and its file in <c>&lt;data&gt;/mounts</c>. Only the volume's worker writes it.</summary>
internal sealed class MountJournal(string directory, MountRecord record)
{
    private volatile MountRecord _record = record;

    public MountRecord Record => _record;

    private string FilePath => Path.Combine(directory, $"{MountRequest.Sha256(_record.Key)}.json");

    public static MountJournal Load(string file) => new(Path.GetDirectoryName(file)!,
        JsonSerializer.Deserialize(File.ReadAllBytes(file), MountRecordJson.Default.MountRecord) is
        { Key: not null, Publications: not null } found ? found : throw new IOException($"{file} is incomplete"));

    public Publication? Find(string target) => _record.Publications.Find(one => one.Target == target);

    public void Save(MountRecord next)
    {
        if (next == _record) return;
        AtomicFile.CreateDirectory(directory);

        // Without anything to undo, no file is needed. Otherwise sync it: an attachment outlasts a power loss, and the
        // next agent must still list the volume as in use.
        if (next is { Publications: [], IsInUse: false, StagingPath: null }) File.Delete(FilePath);
        else
        {
            AtomicFile.Write(FilePath, JsonSerializer.SerializeToUtf8Bytes(next, MountRecordJson.Default.MountRecord),
                AtomicFile.OwnerOnly, Durability.PowerLoss);
        }

        _record = next;
    }

    /// <summary>Adds or replaces a publication.</summary>
    public void Save(Publication publication)
    {
        if (Find(publication.Target) == publication) return;
        var others = _record.Publications.RemoveAll(one => one.Target == publication.Target);
        Save(_record with { Publications = others.Add(publication) });
    }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(MountRecord))]
internal sealed partial class MountRecordJson : JsonSerializerContext;
