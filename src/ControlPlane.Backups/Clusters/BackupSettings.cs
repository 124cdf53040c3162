using ControlPlane.Api.Schedules;
using ControlPlane.Backups.Storage;

namespace ControlPlane.Backups.Clusters;

/// <summary>The settings of scheduled backups.</summary>
/// <param name="Recipients">Public keys.</param>
/// <param name="Schedule">In UTC.</param>
internal sealed record BackupSettings(
    BackupLocation Location, IReadOnlyList<byte[]> Recipients, CronSchedule Schedule, Retention Retention)
{
    public const string DefaultSchedule = "0 */12 * * *";

    /// <summary>The <see cref="BackupSetup.Version"/> that they come from. Empty for flags.</summary>
    public string Version { get; init; } = "";

    /// <summary>The keys of <see cref="VolumeBackupSettings.KeyFlag"/>, which the snapshot does not have.</summary>
    public IReadOnlyList<byte[]> VolumeKeys { get; init; } = [];

    /// <param name="flagPrefix">What precedes "recipient" and "schedule" in the flags that errors name.</param>
    /// <exception cref="InputException">A flag is missing or invalid.</exception>
    public static BackupSettings Of(BackupLocation? location, string? recipients, string schedule,
        Retention retention, string flagPrefix = "--backup-")
    {
        if (location is null || recipients is null)
        {
            throw new InputException("backups require --backup-to and --backup-recipient; "
                + "`controlplane backup keygen FILE` creates a key");
        }

        // The value is not echoed, in case it is the private key.
        var keys = recipients.Split(',', StringSplitOptions.TrimEntries).Select((text, index) =>
            AgeKeys.ParsePublic(text) ?? throw new InputException($"{flagPrefix}recipient: entry {index + 1} is not a "
                + "public key, or has a typo; use the age1… that `controlplane backup keygen` prints"));
        if (!CronSchedule.TryParse(schedule, out var cron, out var error)
            || cron.Next(TimeProvider.System.GetUtcNow(), TimeZoneInfo.Utc) is null)
        {
            throw new InputException($"{flagPrefix}schedule: \"{schedule}\": {error ?? "it is never due"}; "
                + "use a cron expression such as \"0 3 * * *\" or \"@every 1h\"");
        }

        return new(location, [.. keys], cron, retention);
    }

    /// <summary>Keeps the private keys of these backups away from the servers.</summary>
    /// <exception cref="InputException">One of the keys is that of a recipient.</exception>
    public void RejectOwnKeys(string flag, IEnumerable<byte[]> volumeKeys)
    {
        if (!volumeKeys.Select(AgeKeys.PublicOf).Any(key => Recipients.Any(own => own.SequenceEqual(key)))) return;
        throw new InputException($"{flag}: a key of volume backups also opens the cluster's backups, so it must not "
            + "be on a server; `controlplane backup keygen FILE` creates another key");
    }

    public DateTimeOffset NextAfter(DateTimeOffset time) =>
        Schedule.Next(time, TimeZoneInfo.Utc) ?? DateTimeOffset.MaxValue;

    /// <summary>Returns the longest gap ahead, so that a schedule that skips weekends does not look overdue.</summary>
    public TimeSpan LongestInterval(DateTimeOffset now)
    {
        var slot = NextAfter(now);
        var longest = Schedule.Interval ?? TimeSpan.Zero;
        for (var end = slot.AddDays(32); Schedule.Interval is null && slot < end;)
        {
            var next = NextAfter(slot);
            (slot, longest) = (next, next - slot > longest ? next - slot : longest);
        }

        return longest;
    }
}
