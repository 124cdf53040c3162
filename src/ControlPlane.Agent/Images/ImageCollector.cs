using ControlPlane.Agent.Lifecycle;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Images;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Images;

/// <summary>
/// Image garbage collection. When disk space is low, removes unused pulled images, least recently used first. Otherwise
/// it removes those of deleted namespaces, and those unused for a week, unless a workload names them. Loaded images are
/// kept, since they may not exist in any registry.
/// </summary>
/// <param name="referenceFiles">See <see cref="ImageStore.TryUse"/>.</param>
/// <param name="freeFraction">Returns the free fraction of the disk or of its inodes, if less, from 0 to 1.</param>
internal sealed class ImageCollector(
    ImageStore store, Func<IEnumerable<string>> referenceFiles, Func<double> freeFraction, TaskSupervisor tasks,
    ILogger logger) : IAgentComponent
{
    // The kubelet's defaults. DiskPressure is reported later, at 10% free.
    private const double FreeMin = 0.15;
    private const double FreeTarget = 0.20;

    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan ExpiryInterval = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan UnusedAgeMax = TimeSpan.FromDays(7);

    /// <summary>Asks a server, as <see cref="UnusedImages.AskAsync"/> does. Null if there is none.</summary>
    public Func<IReadOnlyList<UnusedImage>, CancellationToken, Task<List<string>>>? FindRemovable { get; init; }

    public void Start()
    {
        tasks.Every("image-gc", Interval, Collect);
        tasks.Every("image-expiry", ExpiryInterval, ExpireAsync);
    }

    /// <summary>Removes the unused images that the cluster no longer needs.</summary>
    public async Task ExpireAsync(CancellationToken cancellationToken)
    {
        if (FindRemovable is null) return;
        List<UnusedImage> candidates =
        [
            .. from unused in store.FindUnused(referenceFiles())
               let isExpired = unused.Age >= UnusedAgeMax
               where isExpired || ImageReference.Parse(unused.Image.Name).Registry == ImageTag.RegistryHost
               select new UnusedImage(unused.Image.Name, unused.Image.Id, isExpired),
        ];
        if (candidates.Count == 0) return;
        var removable = await FindRemovable(candidates, cancellationToken);
        foreach (var removed in store.Prune(referenceFiles(), removable))
        {
            logger.LogInformation("removed image {Image}, which no workload needs", removed);
        }
    }

    /// <summary>Runs one garbage collection pass.</summary>
    public void Collect()
    {
        store.RecordUses(referenceFiles());
        if (freeFraction() >= FreeMin) return;
        while (freeFraction() < FreeTarget && store.PruneOldest(referenceFiles()) is { } removed)
        {
            logger.LogInformation("disk space is low: removed unused image {Image}", removed);
        }
    }
}
