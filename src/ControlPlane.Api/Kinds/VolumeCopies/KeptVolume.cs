using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Api.Kinds.VolumeCopies;

/// <summary>The data of a removed volume, which its agent keeps for some days (ADR 262).</summary>
/// <param name="Id">Its <see cref="BackupHistory.Id"/>.</param>
/// <param name="NamespaceUid">The volume's own UID if that of its namespace is unknown, so it needs a grant.</param>
internal sealed record KeptVolume(
    string Id, string Namespace, string NamespaceUid, string Claim, DateTimeOffset RemovedAt, long UsedBytes)
{
    public const string IdPrefix = "kept-";

    /// <summary>The operations of a session with the agent. The last two name an ID as their volume.</summary>
    public const string List = "list-kept", Export = "export-kept", Erase = "erase-kept";

    public const int RetentionDays = 3;

    public static readonly TimeSpan Retention = RetentionDays * TimeSpan.FromDays(1);

    public string? Size { get; init; }

    public string? StorageClassName { get; init; }

    public ImmutableArray<string> AccessModes { get; init => field = value.IsDefault ? [] : value; } = [];

    public static bool IsId(string? id) => id?.StartsWith(IdPrefix, StringComparison.Ordinal) == true;

    /// <summary>Whether a node's agent keeps what it removes. One before 0.8 erases it.</summary>
    public static bool IsSupportedBy(Node node) =>
        node.Status.NodeInfo?.KubeletVersion.Split('.') is not ["v0", [>= '0' and <= '7'], ..];
}
