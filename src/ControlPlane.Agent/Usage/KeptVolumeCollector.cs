using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Volumes;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Agent.Usage;

/// <summary>What a file system is short of.</summary>
/// <param name="GrowthMin">The growth from which a namespace counts as a cause, in inodes or bytes.</param>
internal readonly record struct DiskShortage(bool IsOfInodes, long GrowthMin);

/// <summary>Erases kept volumes once they have expired, and earlier under disk pressure (ADR 262).</summary>
/// <param name="warn">Records an event of the node, with a reason and a message.</param>
internal sealed class KeptVolumeCollector(
    VolumeDirectories directories, Action<string, string> warn, TaskSupervisor tasks, TimeProvider time)
    : IAgentComponent
{
    // Where DiskPressure starts.
    private const double FreeFractionMin = 0.1;

    private const long GrowthInodesMin = 10_000;

    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    private readonly KeptVolumes _volumes = directories.Kept;

    // Measuring walks every file, so it happens only under pressure, and once in an interval.
    private readonly Dictionary<string, long> _usageByDirectory = [];
    private TimeSpan _measuredAt;

    // Each namespace's usage when the pressure began, less what has been erased of it since.
    private Dictionary<string, long>? _baseline;
    private DiskShortage? _shortage;

    /// <summary>Returns what the volumes' file system is short of, or null.</summary>
    public Func<string, DiskShortage?> FindShortage { get; init; } = root =>
    {
        var disk = new DriveInfo(root);
        var isShortOfBytes = disk.AvailableFreeSpace < FreeFractionMin * disk.TotalSize;
        if (isShortOfBytes) return new DiskShortage(IsOfInodes: false, disk.TotalSize / 100);
        return Inodes.Of(root).AreLow ? new DiskShortage(IsOfInodes: true, GrowthInodesMin) : null;
    };

    public void Start() => tasks.Every("kept-volumes", Interval, EraseExpired);

    public void EraseExpired()
    {
        _volumes.CleanUp();
        var cutoff = time.GetUtcNow() - KeptVolume.Retention;
        foreach (var kept in _volumes.List().Where(one => one.RemovedAt < cutoff)) _volumes.Erase(kept);
    }

    /// <summary>While the disk is under pressure, erases the oldest copy of the namespace that causes it.</summary>
    /// <param name="readScratch">Returns the namespace and the usage of each pod, in the unit of the shortage.</param>
    /// <returns>That namespace if it has no copy, so that its pods must give way first. Else null.</returns>
    public string? Reclaim(Func<DiskShortage, List<(string Namespace, long Usage)>> readScratch)
    {
        List<(string Namespace, long Usage)>? scratch = null;
        while (UpdateShortage() is { } shortage && _volumes.List() is [_, ..] all)
        {
            scratch ??= readScratch(shortage);
            var reclaimable = Sum(all.Select(kept => (kept.Namespace, UsageOf(kept, shortage))).Concat(scratch));
            if (FindCause(reclaimable, MeasureLive(shortage), shortage) is not { } cause) return null;
            if (all.Find(kept => kept.Namespace == cause) is not { } oldest) return cause;
            _baseline![cause] = _baseline.GetValueOrDefault(cause) - UsageOf(oldest, shortage);
            _volumes.Erase(oldest);
            warn("KeptVolumeErased", $"The disk is nearly full, so {oldest.Id} was erased early. It had "
                + $"{ByteSize.Format(oldest.UsedBytes)} of the deleted claim {oldest.Namespace}/{oldest.Claim}");
        }

        return null;
    }

    private static Dictionary<string, long> Sum(IEnumerable<(string Namespace, long Usage)> uses) =>
        uses.AggregateBy(use => use.Namespace, 0L, (sum, use) => sum + use.Usage).ToDictionary();

    private DiskShortage? UpdateShortage()
    {
        var shortage = Directory.Exists(_volumes.Root) ? FindShortage(_volumes.Root) : null;
        if (shortage != _shortage) _baseline = null;
        if (shortage != _shortage || time.GetUptime() - _measuredAt >= Interval)
        {
            _usageByDirectory.Clear();
            _measuredAt = time.GetUptime();
        }

        _shortage = shortage;
        return shortage;
    }

    // The size of a live volume cannot tell a database of years from a claim that is being filled. Its growth can.
    private string? FindCause(
        Dictionary<string, long> reclaimable, Dictionary<string, long> live, DiskShortage shortage)
    {
        var totals = Sum(reclaimable.Concat(live).Select(team => (team.Key, team.Value)));
        var baseline = _baseline ??= totals;
        var largest = reclaimable.MaxBy(team => team.Value);
        var (grower, growth) = totals.Select(team => (team.Key, team.Value - baseline.GetValueOrDefault(team.Key)))
            .MaxBy(team => team.Item2);
        if (growth >= shortage.GrowthMin) return grower;
        return live.All(team => team.Key == largest.Key || team.Value < largest.Value) ? largest.Key : null;
    }

    private Dictionary<string, long> MeasureLive(DiskShortage shortage) => Sum(
        from name in directories.Names()
        let team = directories.ClaimOf(name)?.Split('/')[0] ?? ""
        select (team, Measure(Path.Combine(directories.Root, name), shortage)));

    private long UsageOf(KeptVolume kept, DiskShortage shortage) =>
        shortage.IsOfInodes ? Measure(_volumes.PathOf(kept), shortage) : kept.UsedBytes;

    private long Measure(string directory, DiskShortage shortage)
    {
        if (_usageByDirectory.TryGetValue(directory, out var usage)) return usage;
        usage = shortage.IsOfInodes ? DiskUsage.EntriesOf(directory) : DiskUsage.Of(directory);
        _usageByDirectory[directory] = usage;

        // The interval counts from the end, or a walk that takes longer would run without a break.
        _measuredAt = time.GetUptime();
        return usage;
    }
}
