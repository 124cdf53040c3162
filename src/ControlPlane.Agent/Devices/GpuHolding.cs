using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Agent.Devices;

/// <summary>The GPUs of one pod, and what it uses of them. Pure.</summary>
/// <param name="Part">What it holds of each, from 0 to 1.</param>
internal sealed record GpuHolding(Pod Pod, IReadOnlyList<string> Uuids, double Part)
{
    public bool IsFraction => Part < 1;

    /// <summary>Returns null if the pod has none. As in the scheduler, several GPUs are always whole.</summary>
    public static GpuHolding? Of(Pod pod, IEnumerable<DeviceAssignment> assignments)
    {
        var uuids = assignments.Where(one => one.IsBuiltIn).SelectMany(one => one.Ids).Distinct().ToList();
        if (uuids.Count == 0) return null;
        var requests = PodTotals.Requests(pod.Spec);
        var milli = requests.GetValueOrDefault(Pod.GpuPartResource).Value;
        var isWhole = milli is 0 or >= 1000 || !requests.GetValueOrDefault(NodeTable.GpuName).IsZero;
        return new(pod, uuids, isWhole ? 1 : milli / 1000.0);
    }

    public IEnumerable<Gpu> In(GpuReading reading) => Uuids.Select(reading.Find).OfType<Gpu>();

    /// <summary>Returns which of its GPUs has failed and how, or null.</summary>
    public string? FailureIn(GpuReading reading) => reading.Problem is not null ? null : Uuids
        .Select(uuid => reading.Find(uuid) switch
        {
            null => $"GPU {uuid} {Gpu.Lost}",
            { HasFailed: true } gpu => $"{gpu.Name} {gpu.Fault}",
            _ => null,
        })
        .FirstOrDefault(failure => failure is not null);

    public long UsedBytesOn(Gpu gpu) => IsFraction ? ProcessesOn(gpu).Sum(process => process.UsedBytes) : gpu.UsedBytes;

    /// <summary>Returns the part of the GPU's time in which its kernels ran, from 0 to 1.</summary>
    public double UtilizationOn(Gpu gpu)
    {
        if (!IsFraction) return (gpu.BusyPercent ?? 0) / 100.0;

        // Where processes are not measured, those that share the GPU are taken to be equally busy.
        var percent = ProcessesOn(gpu)
            .Sum(process => process.BusyPercent ?? (gpu.BusyPercent ?? 0) / (double)gpu.Processes.Count);
        return Math.Min(1, percent / 100);
    }

    public bool ExceedsFractionOn(Gpu gpu) => IsFraction && gpu.TotalBytes > 0 && UsedBytesOn(gpu) > HeldBytesOn(gpu);

    /// <summary>Returns whether the other processes leave it less than its fraction.</summary>
    public bool IsSqueezedOn(Gpu gpu) =>
        IsFraction && gpu.TotalBytes - gpu.UsedBytes + UsedBytesOn(gpu) < HeldBytesOn(gpu);

    /// <summary>Names it in a message on another pod, whose readers may have no access to this namespace.</summary>
    public string NameFor(Pod neighbor) => Pod.Metadata.Namespace == neighbor.Metadata.Namespace
        ? $"pod {Pod.Metadata.Namespace}/{Pod.Metadata.Name}" : "a pod in another namespace";

    public string DescribeExcessOn(Gpu gpu) => $"uses {UsedBytesOn(gpu) >> 20} MiB of {gpu.Name}, "
        + $"where its fraction is {HeldBytesOn(gpu) >> 20} MiB";

    public GpuUse UseIn(GpuReading reading) => In(reading).Aggregate(default(GpuUse), (sum, gpu) => sum + new GpuUse(
        1000 * Part, 1000 * Math.Min(Part, UtilizationOn(gpu)), UsedBytesOn(gpu) >> 20, HeldBytesOn(gpu) >> 20));

    private long HeldBytesOn(Gpu gpu) => (long)(gpu.TotalBytes * Part);

    private IEnumerable<GpuProcess> ProcessesOn(Gpu gpu) =>
        gpu.Processes.Where(process => process.PodUid == Pod.Metadata.Uid);
}
