using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumes;

namespace ControlPlane.Agent.Volumes;

/// <summary>What this node knows about a directory that exists or has existed.</summary>
/// <param name="Claim">The namespace and name of its last claim.</param>
/// <param name="SupersededBy">The value of <see cref="LocalVolumeAnnotations.SupersededBy"/>, or "".</param>
internal sealed record VolumeRecord(string VolumeUid, string Claim, string SupersededBy);

/// <summary>
/// Stores a <see cref="VolumeRecord"/> for each local volume in <c>&lt;data&gt;/volume-records/</c>. The store cannot
/// hold these facts, because a restored cluster forgets them, and neither can <c>volumes/</c>, whose disk may not be
/// mounted (ADR 144). Thread-safe.
/// </summary>
internal sealed class VolumeRecords(string data)
{
    // Static, because the pod workers and the volume manager have separate instances.
    private static readonly Lock Writes = new();

    public string PathOf(string handle) => Path.Combine(data, "volume-records", $"{handle}.json");

    public VolumeRecord? Find(string handle)
    {
        if (!File.Exists(PathOf(handle))) return null;
        var document = JsonNode.Parse(File.ReadAllBytes(PathOf(handle)));
        return new(document.Text("volumeUid"), document.Text("claim"), document.Text("supersededBy"));
    }

    /// <summary>Returns a volume's record, but not that of an earlier volume with the same directory.</summary>
    public VolumeRecord? Of(PersistentVolume volume) =>
        Find(volume.Spec.Csi!.VolumeHandle) is { } record && record.VolumeUid == volume.Metadata.Uid ? record : null;

    /// <summary>Creates or updates a volume's record, durably. It never forgets a successor.</summary>
    public void Save(PersistentVolume volume)
    {
        lock (Writes)
        {
            var known = Of(volume);
            var claim = volume.Spec.ClaimRef is { } owner ? $"{owner.Namespace}/{owner.Name}" : known?.Claim;
            var successor = volume.Metadata.Annotations?.GetValueOrDefault(LocalVolumeAnnotations.SupersededBy);
            var record = new VolumeRecord(volume.Metadata.Uid, claim ?? "", successor ?? known?.SupersededBy ?? "");
            if (record == known) return;
            var document = new JsonObject
            {
                ["volumeUid"] = record.VolumeUid,
                ["claim"] = record.Claim,
                ["supersededBy"] = record.SupersededBy,
            };
            var path = PathOf(volume.Spec.Csi!.VolumeHandle);
            AtomicFile.CreateDirectory(Path.GetDirectoryName(path)!);
            AtomicFile.Write(path, document.ToJsonString(), AtomicFile.OwnerOnly, Durability.PowerLoss);
        }
    }

    /// <summary>Deletes the record of a removed directory, unless it says where the data went.</summary>
    public void Forget(PersistentVolume volume)
    {
        lock (Writes)
        {
            if (Of(volume) is { SupersededBy: "" }) File.Delete(PathOf(volume.Spec.Csi!.VolumeHandle));
        }
    }
}
