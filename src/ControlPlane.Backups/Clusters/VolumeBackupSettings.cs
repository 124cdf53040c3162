using ControlPlane.Backups.Storage;

namespace ControlPlane.Backups.Clusters;

/// <summary>The storage and keys of volume backups.</summary>
/// <param name="Keys">Private keys. The first encrypts.</param>
internal sealed record VolumeBackupSettings(BackupLocation Location, IReadOnlyList<byte[]> Keys, Retention Retention)
{
    public const string KeyFlag = "--volume-backup-key-file";

    /// <summary>The public keys of the cluster's backups.</summary>
    public IReadOnlyList<byte[]> ClusterRecipients { get; init; } = [];

    /// <summary>The operator's key opens a file too, even if no cluster backup has the volumes' key yet.</summary>
    public IReadOnlyList<byte[]> Recipients => [AgeKeys.PublicOf(Keys[0]), .. ClusterRecipients];

    /// <exception cref="InputException">A flag is missing or invalid.</exception>
    public static VolumeBackupSettings? Of(
        string? location, string? keyFile, Retention retention, BackupSettings? cluster)
    {
        if (location is null && keyFile is null) return null;
        if (location is null || keyFile is null)
        {
            throw new InputException(
                $"--volume-backup-to and {KeyFlag} need each other; `controlplane backup keygen FILE` creates a key");
        }

        var keys = AgeKeys.ReadFile(KeyFlag, keyFile);
        cluster?.RejectOwnKeys(KeyFlag, keys);
        return new(new BackupLocation(location), keys, retention) { ClusterRecipients = cluster?.Recipients ?? [] };
    }

    /// <summary>Opens the directory of a file, whose path is relative to the location.</summary>
    public IBackupStorage StorageOf(string file) => Location.Open(Path.GetDirectoryName(file)!);
}
