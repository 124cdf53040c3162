using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Volumes;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Agent.Usage;

/// <summary>Erases kept volumes once they have expired, and earlier under disk pressure (ADR 262).</summary>
/// <param name="warn">Records an event of the node, with a reason and a message.</param>
internal sealed class KeptVolumeCollector(
    KeptVolumes volumes, Action<string, string> warn, TaskSupervisor tasks, TimeProvider time) : IAgentComponent
{
    // Where DiskPressure starts.
    private const double FreeFractionMin = 0.1;

    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    /// <summary>Whether the volumes' file system is short of bytes or inodes.</summary>
    public Func<string, bool> IsUnderPressure { get; init; } = root =>
    {
        var disk = new DriveInfo(root);
        return disk.AvailableFreeSpace < FreeFractionMin * disk.TotalSize || Inodes.Of(root).AreLow;
    };

    public void Start() => tasks.Every("kept-volumes", Interval, EraseExpired);

    public void EraseExpired()
    {
        volumes.CleanUp();
        var cutoff = time.GetUtcNow() - KeptVolume.Retention;
        foreach (var kept in volumes.List().Where(one => one.RemovedAt < cutoff)) volumes.Erase(kept);
    }

    /// <summary>
    /// While the disk is under pressure, erases the oldest copy of the namespace that holds most of it, in kept volumes
    /// and scratch files together.
    /// </summary>
    /// <param name="readScratch">Returns the namespace and the disk usage of each pod.</param>
    /// <returns>That namespace if it has only scratch files, so that its pods must give way first. Else null.</returns>
    public string? Reclaim(Func<List<(string Namespace, long Bytes)>> readScratch)
    {
        List<(string Namespace, long Bytes)>? scratch = null;
        while (Directory.Exists(volumes.Root) && IsUnderPressure(volumes.Root) && volumes.List() is [_, ..] all)
        {
            scratch ??= readScratch();
            var largest = all.Select(kept => (kept.Namespace, Bytes: kept.UsedBytes)).Concat(scratch)
                .GroupBy(use => use.Namespace).MaxBy(team => team.Sum(use => use.Bytes))!.Key;
            if (all.Find(kept => kept.Namespace == largest) is not { } oldest) return largest;
            Erase(oldest);
        }

        return null;
    }

    /// <summary>Erases one copy, for a disk that is nearly full of files that no eviction frees.</summary>
    public void ReclaimOne()
    {
        var largest = volumes.List().GroupBy(kept => kept.Namespace).MaxBy(team => team.Sum(kept => kept.UsedBytes));
        if (largest is not null) Erase(largest.First());
    }

    private void Erase(KeptVolume kept)
    {
        volumes.Erase(kept);
        warn("KeptVolumeErased", $"The disk is nearly full, so {kept.Id} was erased early. It had "
            + $"{ByteSize.Format(kept.UsedBytes)} of the deleted claim {kept.Namespace}/{kept.Claim}");
    }
}
