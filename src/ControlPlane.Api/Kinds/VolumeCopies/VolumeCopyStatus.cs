using System.Collections.Immutable;
using System.Text.Json.Serialization;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.VolumeCopies;

/// <summary>The progress and result of a backup, restore or move.</summary>
internal sealed record VolumeCopyStatus
{
    /// <summary>Running, Succeeded or Failed. Unset while it waits for its turn.</summary>
    public string? Phase { get; init; }

    /// <summary>The current step, or what went wrong.</summary>
    public string? Message { get; init; }

    /// <summary>The progress of the current step.</summary>
    public long? CopiedBytes { get; init; }

    /// <summary>The source's disk usage.</summary>
    public long? TotalBytes { get; init; }

    /// <summary>The time at which it ended.</summary>
    public DateTimeOffset? CompletionTime { get; init; }

    /// <summary>The destination of a restore or move.</summary>
    public string? Node { get; init; }

    /// <summary>A backup's path in the storage.</summary>
    public string? File { get; init; }

    /// <summary>A checksum of a backup's names and contents, which a restore verifies.</summary>
    public string? Digest { get; init; }

    /// <summary>The size of a backup's claim.</summary>
    public string? Size { get; init; }

    /// <summary>The class of a backup's claim.</summary>
    public string? StorageClassName { get; init; }

    /// <summary>The access modes of a backup's claim.</summary>
    public ImmutableArray<string> AccessModes { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>Ready is true once it has succeeded, and Stalled once it has failed.</summary>
    [Field(Schema = "io.k8s.apimachinery.pkg.apis.meta.v1.Condition")]
    public ImmutableArray<Condition> Conditions { get; init => field = value.IsDefault ? [] : value; } = [];
}

[JsonSerializable(typeof(VolumeBackup))]
[JsonSerializable(typeof(VolumeMove))]
[JsonSerializable(typeof(VolumeRestore))]
internal sealed partial class VolumeCopyJson : JsonSerializerContext;
