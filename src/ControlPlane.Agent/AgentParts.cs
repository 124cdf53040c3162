using System.Collections.Immutable;
using ControlPlane.Agent.Networking;
using ControlPlane.Agent.Nodes;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Streams;
using ControlPlane.Agent.Usage;
using ControlPlane.Agent.Volumes;
using ControlPlane.Agent.Volumes.External;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Kinds.Pods;
using Node = ControlPlane.Api.Kinds.Nodes.Node;

namespace ControlPlane.Agent;

/// <summary>The parts of an agent that differ between a real host and simulated nodes.</summary>
/// <param name="Owned">Disposed in this order when the agent stops.</param>
internal sealed record AgentParts(
    ImmutableArray<NodeIdentity> Nodes, IContainerRuntime Runtime, PodRunner Runner, IPodEventRecorder Journal,
    IUsageMeter Meter, KnownServers Servers, ImmutableArray<IAsyncDisposable> Owned)
{
    public VolumeDirectories? Volumes { get; init; }

    public ExternalVolumes? ExternalVolumes { get; init; }

    public NetworkController? Network { get; init; }

    public RecoveredPods? Recovered { get; init; }

    public Func<NodePressure> Pressure { get; init; } = () => default;

    public Action<Node> OnNodeChanged { get; init; } = _ => { };

    /// <summary>Returns what the agent retains of an added or updated pod.</summary>
    public Func<Pod, Pod> Trim { get; init; } = pod => pod;

    /// <summary>Starts the work that does not wait for the API.</summary>
    public Action? Start { get; init; }

    /// <summary>Starts the work that waits until the node is registered.</summary>
    public Action? Serve { get; init; }

    /// <summary>Releases what the agent holds on the host, after all pods have stopped.</summary>
    public Action? Release { get; init; }

    public static StatusWriter CreateStatusWriter(
        AgentOptions options, DeadlineQueue deadlines, IContainerRuntime runtime, ImmutableArray<NodeIdentity> nodes) =>
        new(options.Client, deadlines, options.Time, runtime.Scheme, nodes[0].Address, runtime.AddressOf,
            Math.Clamp(nodes.Length, PodReports.CountMax, 16 * PodReports.CountMax), options.Logger, options.Random);
}
