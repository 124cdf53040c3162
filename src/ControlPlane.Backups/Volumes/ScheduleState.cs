using System.Security.Cryptography;
using System.Text;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Schedules;
using ControlPlane.Backups.Clusters;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Backups.Volumes;

/// <summary>What a claim's backup schedule needs now. Its VolumeBackups are the only record of the past.</summary>
internal sealed record ScheduleState(bool IsDue, bool IsFailing, bool IsStale)
{
    /// <summary>Whether the claim has neither a schedule nor a recent backup.</summary>
    public bool IsMissing { get; private init; }

    /// <summary>Returns whether a claim is local, is not disposable, and is no standby's copy.</summary>
    public static bool NeedsBackup(PersistentVolumeClaim claim, PersistentVolume? volume) =>
        volume?.LocalNode is not null && !DisposableClaims.Includes(claim.Metadata)
        && !DatabaseMembers.IsAdded(claim.Metadata);

    /// <summary>Returns whether a cluster with storage backs up a claim nightly, for lack of a schedule.</summary>
    /// <remarks>An app or a database gives its claims a schedule, unless its settings opt out.</remarks>
    public static bool GetsDefault(PersistentVolumeClaim claim, PersistentVolume? volume) =>
        claim.Metadata.Annotations?.GetValueOrDefault(LocalVolumeAnnotations.BackupSchedule) is null or ""
        && claim.Metadata.Labels?.ContainsKey(AppLabels.App) != true && NeedsBackup(claim, volume);

    /// <summary>Returns the state of a claim without a schedule, which something else may be backing up.</summary>
    public static ScheduleState OfUnscheduled(IEnumerable<VolumeBackup> backups, DateTimeOffset now) =>
        new(IsDue: false, IsFailing: false, IsStale: false)
        {
            IsMissing = !backups.Any(backup => backup.Status.Phase == VolumeCopyPhase.Succeeded
                && backup.Metadata.CreationTimestamp > now.AddDays(-7)),
        };

    /// <summary>Returns the state of a claim that has no schedule of its own, and is backed up nightly.</summary>
    /// <param name="watchedSince">When this leader started. The first backups are spread over the day after it.</param>
    public static ScheduleState OfDefault(
        ObjectMeta claim, IEnumerable<VolumeBackup> backups, DateTimeOffset watchedSince, DateTimeOffset now)
    {
        const int MinutesPerDay = 24 * 60;
        var minute = BitConverter.ToUInt16(SHA256.HashData(Encoding.UTF8.GetBytes(claim.Uid))) % MinutesPerDay;
        var createdAt = claim.CreationTimestamp;
        var recently = new[] { createdAt, now.AddDays(-2) }.Max();
        if (backups.Any(backup => backup.Metadata.CreationTimestamp >= recently))
        {
            return Of($"{minute % 60} {2 + minute / 60 % 3} * * *", createdAt, backups, now);
        }

        // A claim that lives for less than an hour costs no storage.
        var since = new[] { createdAt.AddHours(1), watchedSince }.Max();
        var first = new DateTimeOffset(since.UtcDateTime.Date, TimeSpan.Zero) + Saturating.Seconds(60L * minute);
        return new(IsDue: now >= (first < since ? first.AddDays(1) : first), IsFailing: false, IsStale: false);
    }

    /// <param name="createdAt">The claim's creation time. Earlier backups are of another claim with its name.</param>
    public static ScheduleState Of(
        string schedule, DateTimeOffset createdAt, IEnumerable<VolumeBackup> backups, DateTimeOffset now)
    {
        if (!CronSchedule.TryParse(schedule, out var cron, out _) || cron.Next(now, TimeZoneInfo.Utc) is null)
        {
            return new(IsDue: false, IsFailing: true, IsStale: true);
        }

        // A time in the future comes from a wrong clock, and must not suspend backups.
        var all = backups.Select(backup => (Start: backup.Metadata.CreationTimestamp, backup.Status))
            .Where(backup => backup.Start >= createdAt && backup.Start <= now + BackupScheduler.RetryInterval)
            .OrderBy(backup => (backup.Start, backup.Status.CompletionTime)).ToList();
        var ended = all.Select(backup => backup.Status).LastOrDefault(status => status.CompletionTime is not null);

        // The schedule may be much younger than the claim.
        var since = ended is null && all.Count > 0 ? all[0].Start : createdAt;
        var succeededAt = all.Where(backup => backup.Status.Phase == VolumeCopyPhase.Succeeded)
            .Select(backup => backup.Start).LastOrDefault(since);
        var isIdle = all.TrueForAll(backup => backup.Status.CompletionTime is not null);
        var isRetryDue = ended?.Phase == VolumeCopyPhase.Failed
            && now - ended.CompletionTime >= BackupScheduler.RetryInterval;
        var isDue = isIdle && (ended is null || now >= Next(all[^1].Start) || isRetryDue);
        return new(isDue, IsFailing: ended?.Message is [_, ..], IsStale: now > Next(Next(succeededAt)));

        DateTimeOffset? Next(DateTimeOffset? time) => time is { } after ? cron.Next(after, TimeZoneInfo.Utc) : null;
    }
}
