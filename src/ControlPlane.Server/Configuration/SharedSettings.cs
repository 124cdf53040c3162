using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using ControlPlane.Backups.Storage;

namespace ControlPlane.Server.Configuration;

/// <summary>The flags that must agree on all servers. A difference would show only after an election.</summary>
internal static class SharedSettings
{
    // Stands for the default, which depends on the disk and so may differ between servers.
    private const long UnsetRegistryQuota = 10L << 30;

    // These identify a server, or matter only when a cluster is created.
    private static readonly Setting[] Individual =
    [
        ServerFlags.Name, ServerFlags.Data, ServerFlags.Listen, ServerFlags.Advertise, ServerFlags.PeerListen,
        ServerFlags.PeerAdvertise, ServerFlags.InitialCluster, ServerFlags.InitialClusterState, ServerFlags.Join,
        ServerFlags.ClusterCidr, ServerFlags.NodeMaskSize, ServerFlags.ServiceRange,
    ];

    /// <summary>Returns 1 or 0 for each flag that a new server would need too. Its value can be per host.</summary>
    /// <remarks>The backup flags have checksums for as long as they have an effect.</remarks>
    public static IEnumerable<(string Flag, double IsSet)> PresenceOf(ServerSettings settings) =>
        ServerFlags.Table.Rows.Except(Individual).Except(OfBackups(settings).Select(row => row.Flag))
            .Select(flag => (flag.Name, settings.Has(flag) ? 1.0 : 0));

    /// <summary>Returns a checksum for each flag, or 0 if it has no value, for <c>doctor</c> to compare.</summary>
    /// <param name="hasBackupSetup">If true, the backup flags have no effect, and are left out.</param>
    public static IEnumerable<(string Flag, double Checksum)> ChecksumsOf(ServerSettings settings, bool hasBackupSetup)
    {
        (Setting Flag, string? Value)[] general =
        [
            (ServerFlags.NodeGrace, $"{settings.NodeLoss.GracePeriod}"),
            (ServerFlags.NotReadyToleration, $"{settings.NodeLoss.NotReadyTolerationSeconds}"),
            (ServerFlags.UnreachableToleration, settings[ServerFlags.UnreachableToleration]),
            (ServerFlags.Quota, $"{settings.FindValue(ServerFlags.Quota)}"),
            (ServerFlags.RegistryQuota, $"{settings.FindValue(ServerFlags.RegistryQuota) ?? UnsetRegistryQuota}"),
            (ServerFlags.RegistryNamespaceQuota, $"{settings.FindValue(ServerFlags.RegistryNamespaceQuota)}"),
            (ServerFlags.UsageHalfLife, $"{settings.Get(ServerFlags.UsageHalfLife)}"),
        ];
        var rows = hasBackupSetup ? general : [.. general, .. OfBackups(settings)];
        return rows.Select(row => (row.Flag.Name, ChecksumOf(row.Value)));
    }

    private static (Setting Flag, string? Value)[] OfBackups(ServerSettings settings) =>
    [
        (ServerFlags.BackupTo, settings.Backups?.Location.ToString()),
        (ServerFlags.BackupRecipient, TextOf(settings.Backups?.Recipients)),
        (ServerFlags.BackupSchedule, settings.Get(ServerFlags.BackupSchedule)),
        (ServerFlags.BackupRetention, settings[ServerFlags.BackupRetention]),
        (ServerFlags.VolumeBackupTo, settings.VolumeBackups?.Location.ToString()),
        (ServerFlags.VolumeBackupKeyFile, TextOf(settings.VolumeBackups?.Keys.Select(AgeKeys.PublicOf))),
        (ServerFlags.VolumeBackupRetention, settings[ServerFlags.VolumeBackupRetention]),
    ];

    private static string TextOf(IEnumerable<byte[]>? publicKeys) =>
        string.Join(',', (publicKeys ?? []).Select(AgeKeys.FormatPublic).Order(StringComparer.Ordinal));

    private static double ChecksumOf(string? value) => value is null or "" ? 0
        : BinaryPrimitives.ReadUInt32BigEndian(SHA256.HashData(Encoding.UTF8.GetBytes(value)));
}
