using ControlPlane.Agent.Lifecycle;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Images;

/// <summary>
/// Image garbage collection. When disk space is low, removes unused pulled images, least recently used first. Loaded
/// images are kept, since they may not exist in any registry.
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

    public void Start() => tasks.Every("image-gc", Interval, Collect);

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
