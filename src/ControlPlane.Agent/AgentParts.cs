using System.Collections.Immutable;
using ControlPlane.Agent.Devices;
using ControlPlane.Agent.History;
using ControlPlane.Agent.Networking;
using ControlPlane.Agent.Nodes;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Results;
using ControlPlane.Agent.Streams;
using ControlPlane.Agent.Usage;
using ControlPlane.Agent.Volumes;
using ControlPlane.Agent.Volumes.External;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent;

/// <summary>What <see cref="AgentHost"/> uses of the parts that differ between a host and simulated nodes.</summary>
internal sealed record AgentParts(
    ImmutableArray<NodeIdentity> Nodes, IContainerRuntime Runtime, PodRunner Runner, IPodEventRecorder Journal,
    IUsageMeter Meter, KnownServers Servers)
{
    public VolumeDirectories? Volumes { get; init; }

    public ExternalVolumes? ExternalVolumes { get; init; }

    public ResultStore? Results { get; init; }

    public HistorySearch? History { get; init; }

    public HostNetworking? Network { get; init; }

    public DiskProbe? Disk { get; init; }

    public GpuSupervisor? Gpus { get; init; }

    public Func<NodePressure> Pressure { get; init; } = () => default;

    /// <summary>Returns what the agent retains of an added or updated pod.</summary>
    public Func<Pod, Pod> Trim { get; init; } = pod => pod;

    public static StatusWriter CreateStatusWriter(
        AgentOptions options, DeadlineQueue deadlines, IContainerRuntime runtime, ImmutableArray<NodeIdentity> nodes) =>
        new(options.Client, deadlines, options.Time, runtime.Scheme, nodes[0].Address, runtime.AddressOf,
            Math.Clamp(nodes.Length, PodReports.CountMax, 16 * PodReports.CountMax), options.Logger, options.Random);
}
