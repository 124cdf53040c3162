using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.VolumeCopies;

/// <summary>A request to fill a claim from a backup.</summary>
[OwnKind("volumerestores", Columns = ["Claim", "Status", "Copied", "Age", "Message"])]
internal sealed record VolumeRestore : IResource<VolumeRestore>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("controlplane.dev", "v1", "volumerestores");

    public static JsonTypeInfo<VolumeRestore> TypeInfo =>
        field ??= KindJson.TypeInfo<VolumeRestore>(new VolumeCopyJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public VolumeRestoreSpec Spec { get; init => field = value ?? new(); } = new();

    public VolumeCopyStatus Status { get; init => field = value ?? new(); } = new();
}

/// <summary>What to copy. Immutable.</summary>
internal sealed record VolumeRestoreSpec
{
    /// <summary>The name of the claim to create or replace.</summary>
    public string Claim { get; init => field = value ?? ""; } = "";

    /// <summary>The name of a VolumeBackup. Excludes file.</summary>
    public string? Backup { get; init; }

    /// <summary>The backup's namespace. Defaults to that of the restore.</summary>
    public string? BackupNamespace { get; init; }

    /// <summary>For administrators: a path in the storage, for a backup that has no VolumeBackup.</summary>
    public string? File { get; init; }

    /// <summary>The size of a new claim. Defaults to that of the backup's claim.</summary>
    public string? Size { get; init; }

    /// <summary>Whether the claim exists. Its pods are then restarted, and its current data is deleted.</summary>
    public bool? Replace { get; init; }

    /// <summary>The destination. Defaults to a schedulable node that fits the nodeSelector of the pods.</summary>
    public string? Node { get; init; }
}
