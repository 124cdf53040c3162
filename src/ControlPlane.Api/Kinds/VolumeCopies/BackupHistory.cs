using System.Collections.Immutable;
using System.Text.Json.Serialization;

namespace ControlPlane.Api.Kinds.VolumeCopies;

/// <summary>What the storage has of one claim and its data, apart from others with its name (ADR 245).</summary>
/// <param name="Namespace">Its name when the backups were written.</param>
/// <param name="First">The time of its oldest backup.</param>
/// <param name="Last">The latest moment that can be restored.</param>
internal sealed record BackupHistory(
    string Id, string Namespace, string NamespaceUid, string Claim, DateTimeOffset First, DateTimeOffset Last)
{
    /// <summary>Several if a database's member was rebuilt. Empty for the backups of release 0.3.</summary>
    public ImmutableArray<string> ClaimUids { get; init => field = value.IsDefault ? [] : value; } = [];

    public int BackupCount { get; init; }

    /// <summary>A database's major version.</summary>
    public int? Version { get; init; }

    /// <summary>The image that was declared for a database at its last base backup, if that is recorded.</summary>
    public string? Image { get; init; }

    /// <summary>The first moment of its WAL archive. Null if only its backups can be restored.</summary>
    public DateTimeOffset? ArchivedSince { get; init; }

    /// <summary>Whether later WAL exists, which a missing segment makes useless.</summary>
    public bool EndsAtGap { get; init; }

    /// <summary>Whether this cluster has no namespace with its UID.</summary>
    public bool IsNamespaceGone { get; init; }

    /// <summary>Whether a cluster wrote it from which this one does not descend, such as a restored copy.</summary>
    public bool IsOfOtherCluster { get; init; }

    /// <summary>The node that has it, if it is a <see cref="KeptVolume"/> and not in the storage.</summary>
    public string? KeptOn { get; init; }
}

/// <summary>
/// The response at <see cref="Path"/>, whose parameters <c>namespace</c> and <c>claim</c> filter. A DELETE erases the
/// kept volume with the parameter <c>id</c>.
/// </summary>
internal sealed record BackupHistoryList(ImmutableArray<BackupHistory> Items)
{
    public const string Path = "/controlplane/v1/backup-histories";

    /// <summary>No claim has this name. A request for it returns nothing, and does not read the storage.</summary>
    public const string ProbeClaim = "_";

    /// <summary>Without a filter: the last write of a cluster from which this one was restored.</summary>
    public DateTimeOffset? LastWriteOfOriginal { get; init; }

    /// <summary>Without a filter: whether such a cluster has written a heartbeat, as none before 0.7 does.</summary>
    public bool OriginalHasHeartbeat { get; init; }

    /// <summary>The nodes that have not responded, so that their kept volumes are missing, or null.</summary>
    public ImmutableArray<string>? SilentNodes { get; init; }

    /// <summary>For <see cref="ProbeClaim"/>: whether any leader archives and checks a database's restore.</summary>
    public bool ChecksRestores { get; init; }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(BackupHistoryList))]
[JsonSerializable(typeof(List<KeptVolume>))]
internal sealed partial class BackupHistoryJson : JsonSerializerContext;
