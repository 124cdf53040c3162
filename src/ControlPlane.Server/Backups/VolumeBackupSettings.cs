using ControlPlane.Tooling.Messages;

namespace ControlPlane.Server.Backups;

/// <summary>The storage and keys of volume backups.</summary>
/// <param name="Keys">Private keys. The first encrypts.</param>
internal sealed record VolumeBackupSettings(string Location, IReadOnlyList<byte[]> Keys, int RetainedCount)
{
    public const string KeyFlag = "--volume-backup-key-file";

    /// <exception cref="UsageException">A flag is missing or invalid.</exception>
    public static VolumeBackupSettings? Of(string? location, string? keyFile, int retained, BackupSettings? cluster)
    {
        if (location is null && keyFile is null) return null;
        const string Remedy = "`controlplane backup keygen FILE` creates a key";
        if (location is null || keyFile is null)
        {
            throw new UsageException($"--volume-backup-to and --volume-backup-key-file need each other; {Remedy}");
        }

        var keys = AgeKeys.ReadFile(KeyFlag, keyFile);
        if (keys.Exists(key => cluster?.Recipients.Any(other => other.SequenceEqual(AgeKeys.PublicOf(key))) == true))
        {
            throw new UsageException($"--volume-backup-key-file: {keyFile} also opens the cluster's backups, so it "
                + $"must not be on a server; {Remedy}");
        }

        var isLocal = S3Location.Parse(location, Environment.GetEnvironmentVariable) is null;
        return new((isLocal ? Path.GetFullPath(location) : location).TrimEnd('/'), keys, retained);
    }

    /// <summary>Opens the directory of a file, whose path is relative to the location.</summary>
    public IBackupStorage StorageOf(string file) => IBackupStorage.Open($"{Location}/{Path.GetDirectoryName(file)}");
}
