using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Backups.Clusters;
using ControlPlane.Backups.Storage;

namespace ControlPlane.Backups.Volumes;

/// <summary>
/// A file of a namespace's WAL archive (ADR 202): a batch of consecutive segments, or the marker of a base backup.
/// </summary>
/// <param name="Time">Of a batch's last write, or the time in the name of the base backup.</param>
/// <param name="Owner">A <see cref="BackupOwner.Id"/>.</param>
/// <param name="Claim">The <see cref="HashOf"/> the claim's name.</param>
/// <param name="Chain">The <see cref="HashOf"/> a history: the UID of its volume, or the ID of its members.</param>
/// <param name="First">From <see cref="SegmentOf"/>. For a marker, the segment at which its recovery starts.</param>
/// <param name="Last">Null for a marker.</param>
internal sealed partial record WalFile(
    DateTimeOffset Time, string Owner, string Claim, string Chain, long First, long? Last)
{
    /// <summary>No claim can have this name.</summary>
    public const string DirectoryName = "_wal";

    /// <summary>Starts the line of a marker's content that has the database's declared image.</summary>
    public const string ImagePrefix = "image: ";

    /// <summary>The difference between the numbers of a segment on two consecutive timelines.</summary>
    public const long TimelineStep = 1L << 40;

    private const string TimeFormat = "yyyyMMddTHHmmss.fff";

    public long SizeBytes { get; init; }

    public bool IsMarker => Last is null;

    public long Timeline => First / TimelineStep;

    public string Name =>
        $"{Time.UtcDateTime.ToString(TimeFormat, CultureInfo.InvariantCulture)}Z-{Owner}-{Claim}-{Chain}-{First:x}"
        + (IsMarker ? ".base" : $"-{Last:x}{BackupName.Extension}");

    public static string PrefixOf(Namespace team) => ClaimBackups.PrefixOf(team, DirectoryName);

    public static string HashOf(string text) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)))[..16];

    /// <summary>Numbers the segments of 16 MiB, so that those of one timeline are consecutive.</summary>
    /// <param name="name">Starts with PostgreSQL's 24 hex digits.</param>
    public static long SegmentOf(string name) => Convert.ToInt64(name[3..16] + name[22..24], 16);

    /// <summary>Returns the first segment of a base backup if its hook has printed one.</summary>
    public static long? StartIn(string hookOutput) =>
        StartLine().Match(hookOutput) is { Success: true } line ? SegmentOf(line.Groups[1].Value) : null;

    public static async Task<List<WalFile>> ListAsync(IBackupStorage storage, CancellationToken stop)
    {
        try
        {
            return [.. (await storage.ListAsync(stop)).Select(one => Parse(one.Name, one.SizeBytes)).OfType<WalFile>()];
        }
        catch (DirectoryNotFoundException)
        {
            return [];
        }
    }

    /// <summary>Returns null for a name that no server writes.</summary>
    public static WalFile? Parse(string name, long sizeBytes)
    {
        var parts = Pattern().Match(name).Groups;
        var isValid = DateTimeOffset.TryParseExact(
            parts[1].Value, TimeFormat, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time);
        if (!isValid) return null;
        var first = Convert.ToInt64(parts[5].Value, 16);
        long? last = parts[6].Success ? Convert.ToInt64(parts[6].Value, 16) : null;
        return new(time, parts[2].Value, parts[3].Value, parts[4].Value, first, last) { SizeBytes = sizeBytes };
    }

    [GeneratedRegex(@"^([0-9T.]+)Z-(\w+)-(\w+)-(\w+)-([0-9a-f]{1,15})(?:\.base|-([0-9a-f]{1,15})\.tar\.gz\.age)\z")]
    private static partial Regex Pattern();

    [GeneratedRegex(@"START WAL LOCATION: \S+ \(file ([0-9A-F]{24})\)")]
    private static partial Regex StartLine();
}
