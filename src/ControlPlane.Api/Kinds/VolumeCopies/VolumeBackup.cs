using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.VolumeCopies;

/// <summary>An encrypted copy of a local claim. Only the retention deletes its file.</summary>
[OwnKind("volumebackups", Columns = ["Claim", "Status", "Copied", "Age", "Message"])]
internal sealed record VolumeBackup : IResource<VolumeBackup>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("controlplane.dev", "v1", "volumebackups");

    public static JsonTypeInfo<VolumeBackup> TypeInfo =>
        field ??= KindJson.TypeInfo<VolumeBackup>(new VolumeCopyJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public VolumeBackupSpec Spec { get; init => field = value ?? new(); } = new();

    public VolumeCopyStatus Status { get; init => field = value ?? new(); } = new();
}

/// <summary>What to copy. Immutable.</summary>
internal sealed record VolumeBackupSpec
{
    /// <summary>The name of the claim to back up.</summary>
    public string Claim { get; init => field = value ?? ""; } = "";
}
