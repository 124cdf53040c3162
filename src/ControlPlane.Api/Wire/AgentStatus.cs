using System.ComponentModel;

namespace ControlPlane.Api.Wire;

/// <summary>An agent's own measurements, which the servers export as the node's metrics.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record AgentStatus
{
    /// <summary>The time on the agent's clock.</summary>
    public DateTimeOffset Time { get; init; }

    public long ResidentBytes { get; init; }

    public double CpuSeconds { get; init; }

    /// <summary>The size of the file system that holds the data directory.</summary>
    public long DiskSizeBytes { get; init; }

    public long DiskFreeBytes { get; init; }

    /// <summary>The inodes of that file system. Null if it has no limit, and from older agents.</summary>
    public VolumeAmounts? DiskInodes { get; init; }

    /// <summary>How long a write to that file system has been blocked. Zero from older agents.</summary>
    public double DiskStallSeconds { get; init; }

    /// <summary>The free space for local volumes, which can have their own disk. Null from older agents.</summary>
    public long? VolumesFreeBytes { get; init; }

    /// <summary>Null if the agent has no client certificate.</summary>
    public DateTimeOffset? CertificateExpires { get; init; }

    /// <summary>The image pulls since the agent started, including failed ones.</summary>
    public long PullCount { get; init; }

    public long FailedPullCount { get; init; }

    public double PullSeconds { get; init; }

    /// <summary>Whether other nodes responded, by tunnel address. Null unless the request asked for a probe.</summary>
    public IReadOnlyDictionary<string, bool>? Peers { get; init; }

    /// <summary>The tunnel addresses of the probed nodes that full packets reach only in fragments.</summary>
    public IReadOnlyList<string>? FragmentingPeers { get; init; }

    /// <summary>Some recent senders of tunnel packets that the node rejected. Null without a probe.</summary>
    public IReadOnlyList<string>? DroppedSenders { get; init; }

    /// <summary>The failures of background tasks by name. Null from older agents.</summary>
    public IReadOnlyDictionary<string, long>? TaskFailures { get; init; }

    /// <summary>The last measurements of the pods' CSI and NFS volumes. Null from older agents.</summary>
    public IReadOnlyList<VolumeUsage>? Volumes { get; init; }

    /// <summary>The last measurements of the GPUs. Null unless the agent manages some itself.</summary>
    public IReadOnlyList<GpuStatus>? Gpus { get; init; }
}

/// <param name="Utilization">From 0 to 1.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record GpuStatus(
    string Uuid = "", string Model = "", bool IsAvailable = false, double Utilization = 0, long UsedBytes = 0,
    long TotalBytes = 0, IReadOnlyList<GpuHolder>? Holders = null);

/// <summary>What one pod holds and uses of one GPU. The ratios are of the whole GPU, from 0 to 1.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record GpuHolder(string PodUid = "", double Held = 0, double Utilization = 0, long UsedBytes = 0);

/// <summary>The usage of one volume of a pod.</summary>
/// <param name="Name">The name in the pod's spec.</param>
/// <param name="Claim">Null for an inline volume.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record VolumeUsage(
    string PodUid = "", string Name = "", string? Claim = null, VolumeAmounts? Bytes = null,
    VolumeAmounts? Inodes = null);

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record VolumeAmounts(long Total, long Used, long Available);
