using ControlPlane.Agent.Images.Registries;
using ControlPlane.Agent.Networking;
using ControlPlane.Api.Wire;
using ControlPlane.Client.Http;

namespace ControlPlane.Agent.Usage;

/// <summary>Measures the agent itself.</summary>
internal sealed class AgentStatusReader(string dataDirectory, IResourceClient client, TimeProvider time)
{
    public Func<IReadOnlyList<VolumeUsage>?>? Volumes { get; init; }

    public Func<IReadOnlyList<GpuStatus>?>? Gpus { get; init; }

    /// <summary>Null for simulated nodes.</summary>
    public HostNetworking? Network { get; init; }

    /// <summary>Null for simulated nodes.</summary>
    public DiskProbe? Disk { get; init; }

    public async Task<AgentStatus> ReadAsync(bool probesPeers, CancellationToken cancellationToken)
    {
        var tunnel = probesPeers && Network is not null ? await Network.ProbeAsync(cancellationToken) : null;
        var disk = new DriveInfo(Path.GetFullPath(dataDirectory));
        var volumes = Path.GetFullPath(Path.Combine(dataDirectory, "volumes"));
        var inodes = Inodes.Of(dataDirectory);
        var (count, failedCount, duration) = PullCounters.Totals;
        return new()
        {
            Time = time.GetUtcNow(),
            ResidentBytes = Environment.WorkingSet,
            CpuSeconds = Environment.CpuUsage.TotalTime.TotalSeconds,
            DiskSizeBytes = disk.TotalSize,
            DiskFreeBytes = disk.AvailableFreeSpace,
            VolumesFreeBytes = (Directory.Exists(volumes) ? new DriveInfo(volumes) : disk).AvailableFreeSpace,
            DiskInodes = inodes.Total > 0 ? new(inodes.Total, inodes.Total - inodes.Free, inodes.Free) : null,
            DiskStallSeconds = Disk?.Stall.TotalSeconds ?? 0,
            CertificateExpires = (client as HttpResourceClient)?.Connection.Config.ClientCertificate?.Invoke().NotAfter,
            PullCount = count,
            FailedPullCount = failedCount,
            PullSeconds = duration.TotalSeconds,
            Peers = tunnel?.Peers,
            FragmentingPeers = tunnel?.FragmentingPeers,
            DroppedSenders = tunnel?.DroppedSenders,
            Volumes = Volumes?.Invoke(),
            Gpus = Gpus?.Invoke(),
            TaskFailures = TaskSupervisor.FailureCounts,
        };
    }
}
