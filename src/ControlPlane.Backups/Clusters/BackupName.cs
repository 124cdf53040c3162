using System.Globalization;
using System.Text.RegularExpressions;

namespace ControlPlane.Backups.Clusters;

/// <summary>The file name of a backup (docs/internals/formats/backup.md).</summary>
/// <param name="Owner">The <see cref="BackupOwner.Id"/> of its cluster. Empty if a release before 0.4 wrote it.</param>
/// <param name="Origin">The UID of a volume backup's claim. Empty for a cluster backup.</param>
internal sealed partial record BackupName(string Text, DateTimeOffset Time, string Owner, string Origin)
{
    public const string Extension = ".tar.gz.age";

    private static readonly string[] TimeFormats = ["yyyyMMddTHHmmss", "yyyyMMddTHHmmss.fff"];

    public static BackupName OfCluster(DateTimeOffset time, string owner) => Parse(string.Create(
        CultureInfo.InvariantCulture, $"controlplane-{time:yyyyMMddTHHmmss}Z-{owner}{Extension}"))!;

    public static BackupName OfVolume(DateTimeOffset time, string owner, string claimUid) => Parse(string.Create(
        CultureInfo.InvariantCulture, $"{time:yyyyMMddTHHmmss.fff}Z-{owner}_{claimUid}{Extension}"))!;

    /// <summary>Returns null for a name that no server writes. Ignores a directory before the name.</summary>
    public static BackupName? Parse(string path)
    {
        var match = Pattern().Match(Path.GetFileName(path));
        return match.Success && DateTimeOffset.TryParseExact(match.Groups["time"].Value, TimeFormats,
            CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time)
            ? new(match.Value, time, match.Groups["owner"].Value, match.Groups["origin"].Value)
            : null;
    }

    [GeneratedRegex(@"^(controlplane-)?(?<time>[0-9T.]+)Z(-(?<owner>[0-9a-f]{16})|-[0-9a-f]{8})?(_(?<origin>[\w-]+))?"
        + @"\.tar\.gz\.age\z")]
    private static partial Regex Pattern();
}
