using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Surveys;

/// <summary>The rules about the clock and the disk of each server and agent.</summary>
internal static class HostRules
{
    private const double SkewSecondsMax = 2, SkewErrorSeconds = 60, StallSecondsMax = 30;

    // NTP needs a few minutes after a boot.
    private static readonly TimeSpan SynchronizationTime = TimeSpan.FromMinutes(5);

    public static SurveyRule[] All { get; } =
    [
        SurveyRule.OfHosts("clock", DoctorCheck.Clock, Skew),
        SurveyRule.OfHosts("disk", DoctorCheck.Disks, Disk),
        SurveyRule.OfHosts("disk-hung", DoctorCheck.Disks, HungDisk),
    ];

    /// <summary>Reports a disk with less than a tenth of its space free, and one that is low on inodes.</summary>
    public static IEnumerable<Symptom> OfDisk(string subject, double? freeBytes, double? sizeBytes, Inodes inodes)
    {
        if (freeBytes < sizeBytes / 10)
        {
            yield return new(subject, $"has {freeBytes / (1 << 20):N0} MiB of {sizeBytes / (1 << 20):N0} MiB free",
                "delete other files on that disk, or enlarge it")
            {
                Severity = Symptom.ErrorIf(freeBytes < 256 << 20),
            };
        }

        if (!inodes.AreLow) yield break;
        yield return new(subject, $"has {inodes.Free:N0} of {inodes.Total:N0} inodes free",
            "delete files on that disk; `du --inodes -x /` shows where they are")
        {
            Severity = Symptom.ErrorIf(inodes.Free < 1000),
        };
    }

    private static IEnumerable<Symptom> Disk(string host, Scrape metrics)
    {
        var inodes = new Inodes(
            (long)(metrics["controlplane_disk_inodes"] ?? 0), (long)(metrics["controlplane_disk_free_inodes"] ?? 0));
        return OfDisk(host, metrics["controlplane_disk_free_bytes"], metrics["controlplane_disk_size_bytes"], inodes);
    }

    private static IEnumerable<Symptom> HungDisk(string host, Scrape metrics)
    {
        if (metrics["controlplane_disk_stall_seconds"] is not > StallSecondsMax) yield break;
        yield return new($"the disk of {host}", "does not respond", "look for I/O errors in that host's `dmesg`")
        {
            Severity = ProblemSeverity.Error,
        };
    }

    private static IEnumerable<Symptom> Skew(string host, Scrape metrics)
    {
        var skew = Math.Abs(metrics.SkewSeconds);
        if (skew <= SkewSecondsMax) yield break;
        var offset = $"is {skew:N0} s {(metrics.SkewSeconds > 0 ? "ahead of" : "behind")}";
        yield return new($"the clock of {host}", $"{offset} that of the server that checked it",
            "enable NTP on both, for example with `timedatectl set-ntp true`")
        {
            Detail = $"the clock of {host} {offset} this host's",
            Severity = Symptom.ErrorIf(skew > SkewErrorSeconds),
            Delay = SynchronizationTime,
        };
    }
}
