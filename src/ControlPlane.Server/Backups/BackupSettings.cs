using ControlPlane.Api.Schedules;
using ControlPlane.Tooling.Messages;

namespace ControlPlane.Server.Backups;

/// <summary>The settings of scheduled backups.</summary>
/// <param name="Location">See <see cref="IBackupStorage.Open"/>.</param>
/// <param name="Recipients">Public keys.</param>
/// <param name="Schedule">In UTC.</param>
internal sealed record BackupSettings(
    string Location, IReadOnlyList<byte[]> Recipients, CronSchedule Schedule, int RetainedCount)
{
    /// <exception cref="UsageException">A flag is missing or invalid.</exception>
    public static BackupSettings Of(string? location, string? recipients, string schedule, int retainedCount)
    {
        if (location is null || recipients is null)
        {
            throw new UsageException("backups require --backup-to and --backup-recipient; "
                + "`controlplane backup keygen FILE` creates a key");
        }

        // The value is not echoed, in case it is the private key.
        var keys = recipients.Split(',', StringSplitOptions.TrimEntries).Select((text, index) =>
            AgeKeys.ParsePublic(text) ?? throw new UsageException($"--backup-recipient: entry {index + 1} is not a "
                + "public key, or has a typo; use the age1… that `controlplane backup keygen` prints"));
        if (!CronSchedule.TryParse(schedule, out var cron, out var error)
            || cron.Next(TimeProvider.System.GetUtcNow(), TimeZoneInfo.Utc) is null)
        {
            throw new UsageException($"--backup-schedule: \"{schedule}\": {error ?? "it is never due"}; "
                + "use a cron expression such as \"0 3 * * *\" or \"@every 1h\"");
        }

        var isLocal = S3Location.Parse(location, Environment.GetEnvironmentVariable) is null;
        return new(isLocal ? Path.GetFullPath(location) : location, [.. keys], cron, retainedCount);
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
