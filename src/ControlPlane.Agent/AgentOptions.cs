using System.Collections.Immutable;
using System.Net;
using System.Net.WebSockets;
using ControlPlane.Agent.Nodes;
using ControlPlane.Agent.Registries;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Kinds.Nodes;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Agent;

/// <summary>Which runtime an agent gives its pods.</summary>
public enum AgentRuntime
{
    /// <summary>Plain processes of this machine, unless a pod asks for its images.</summary>
    Process,

    /// <summary>As <see cref="Images"/> where the agent can run images. Elsewhere pods with a command run it as a plain
    /// process.</summary>
    Auto,

    /// <summary>The images of all pods, unless a pod asks for plain processes.</summary>
    Images,

    /// <summary>containerd runs the images of all pods.</summary>
    Oci,

    /// <summary>No processes: runs are played by the clock, for many nodes at once.</summary>
    Simulated,
}

/// <summary>The settings of an agent. Only <see cref="Client"/> and <see cref="DataDirectory"/> have no
/// default.</summary>
public sealed record AgentOptions
{
    /// <summary>The API, in process or over HTTP.</summary>
    public required IResourceClient Client { get; init; }

    /// <summary>The folder of the pods' files, logs and state. One agent a folder.</summary>
    public required string DataDirectory { get; init; }

    /// <summary>The node's name when none is given: the machine's, as Kubernetes takes it.</summary>
    public static string DefaultNodeName => MachineFacts.NodeName();

    /// <summary>Null: <see cref="DefaultNodeName"/>. For simulated nodes the prefix: <c>name-00042</c>.</summary>
    public string? NodeName { get; init; }

    /// <summary>The IPv4 address at which other nodes reach this one. Null: the machine's first.</summary>
    public IPAddress? NodeAddress { get; init; }

    public AgentRuntime Runtime { get; init; } = AgentRuntime.Process;

    /// <summary>The socket of containerd, for <see cref="AgentRuntime.Oci"/>. Null: the usual one.</summary>
    public string? ContainerdSocket { get; init; }

    /// <summary>The number of nodes that a simulated agent plays.</summary>
    public int SimulatedNodes { get; init; } = 1;

    /// <summary>The resources of each simulated node.</summary>
    public NodeCapacity SimulatedCapacity { get; init; } = NodeCapacity.SimulatedDefault;

    /// <summary>The duration of a simulated pod that is meant to end (restart policy Never or OnFailure) and has no
    /// <c>controlplane.dev/run-seconds</c>.</summary>
    public TimeSpan SimulatedRunTime { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>Null: what the machine has.</summary>
    public NodeCapacity? Capacity { get; init; }

    /// <summary>Besides hostname, os and arch.</summary>
    public ImmutableDictionary<string, string> Labels { get; init; } = ImmutableDictionary<string, string>.Empty;

    /// <summary>Taints of a node that is registered for the first time. A node that is known keeps what it
    /// has.</summary>
    public IReadOnlyList<Taint> Taints { get; init; } = [];

    /// <summary>The servers to open log streams to until Endpoints <c>default/kubernetes</c> names them:
    /// <c>https://host:port</c>. May be empty: then logs cannot be read while Endpoints names none.</summary>
    public ImmutableArray<Uri> Servers { get; init; } = [];

    /// <summary>Told the servers that Endpoints <c>default/kubernetes</c> names, whenever it was looked at: the way out
    /// when the configured one dies.</summary>
    public Action<ImmutableArray<Uri>> OnServersKnown { get; init; } = _ => { };

    /// <summary>Opens a WebSocket to a <c>wss://…</c> or <c>ws://…</c> address with the agent's credentials; null:
    /// without any.</summary>
    public Func<Uri, CancellationToken, Task<WebSocket>>? ConnectStreamAsync { get; init; }

    /// <summary>Silence after which a node counts as lost, until a server says otherwise. Leases are renewed four times
    /// within it.</summary>
    public TimeSpan NodeGracePeriod { get; init; } = TimeSpan.FromSeconds(40);

    /// <summary>The interval at which a node's status is repeated when nothing changes.</summary>
    public TimeSpan NodeStatusInterval { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>The most bytes that a container's log holds; older ones are dropped.</summary>
    public long LogSizeMaxBytes { get; init; } = 64L << 20;

    /// <summary>With less than this free on the machine, the agent evicts pods that use more than they asked for. Too
    /// small, and the kernel kills or the disk is full before the agent looks.</summary>
    public (long Memory, long Disk) FreeMinBytes { get; init; } = (100 << 20, 500 << 20);

    /// <summary>Folders besides <see cref="DataDirectory"/> that pods must not see, such as that of a server on this
    /// machine. Needs an agent that is root.</summary>
    public ImmutableArray<string> HiddenFolders { get; init; } = [];

    /// <summary>Mirrors, and registries without TLS.</summary>
    public RegistryAddresses Registries { get; init; } = RegistryAddresses.Usual;

    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Spreads retries, so that many agents do not return at once. Any thread uses it.</summary>
    public Random Chance { get; init; } = Random.Shared;

    /// <summary>Progress and troubles, for the agent's operator.</summary>
    public ILogger Logger { get; init; } = NullLogger.Instance;
}
