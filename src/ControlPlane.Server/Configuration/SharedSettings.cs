using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using ControlPlane.Server.Backups;

namespace ControlPlane.Server.Configuration;

/// <summary>The flags that must agree on all servers. A difference would show only after an election.</summary>
internal static class SharedSettings
{
    // What servers up to 0.6 report without the flag, so that an upgrade shows no difference.
    private const long ReleasedRegistryQuota = 10L << 30;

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
            (ServerFlags.RegistryQuota, $"{settings.FindValue(ServerFlags.RegistryQuota) ?? ReleasedRegistryQuota}"),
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
