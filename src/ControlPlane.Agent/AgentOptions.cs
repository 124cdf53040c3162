using System.Collections.Immutable;
using System.Net;
using System.Net.WebSockets;
using ControlPlane.Agent.Nodes;
using ControlPlane.Agent.Streams;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Images.Registries;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Agent;

/// <summary>The runtime that an agent uses for its pods.</summary>
public enum AgentRuntime
{
    /// <summary>Runs pods as host processes, unless a pod requests containers.</summary>
    Process,

    /// <summary>Runs pods as containers with the built-in runtime, unless a pod requests host processes.</summary>
    Images,

    /// <summary>Runs all pods with containerd.</summary>
    Oci,

    /// <summary>Starts no processes. Container runs are simulated with timers, for many nodes at once.</summary>
    Simulated,
}

/// <summary>Agent settings. Only <see cref="Client"/> and <see cref="DataDirectory"/> are required.</summary>
public sealed record AgentOptions
{
    /// <summary>The API client, in-process or over HTTP.</summary>
    public required IResourceClient Client { get; init; }

    /// <summary>The directory for pod files, logs and state. Agents must not share one.</summary>
    public required string DataDirectory { get; init; }

    /// <summary>The default node name: the hostname, normalized as the kubelet does.</summary>
    public static string DefaultNodeName => HostInspector.NodeName();

    /// <summary>
    /// The node name, or null for <see cref="DefaultNodeName"/>. Simulated nodes use it as a prefix: <c>name-00042</c>.
    /// </summary>
    public string? NodeName { get; init; }

    /// <summary>The IPv4 address at which other nodes reach this one, or null for the host's first address.</summary>
    public IPAddress? NodeAddress { get; init; }

    /// <summary>The IPv4 address at which visitors reach this node, if that is another.</summary>
    public IPAddress? ExternalAddress { get; init; }

    public AgentRuntime Runtime { get; init; } = AgentRuntime.Process;

    /// <summary>The containerd socket for <see cref="AgentRuntime.Oci"/>, or null for the default path.</summary>
    public string? ContainerdSocket { get; init; }

    /// <summary>
    /// The directory for node plug-ins, absolute or relative to <see cref="DataDirectory"/>. Null for
    /// <c>/var/lib/kubelet</c> if that is available.
    /// </summary>
    public string? KubeletDirectory { get; init; } = Plugins.KubeletDirectory.PrivateName;

    /// <summary>
    /// The parent of the log directories <c>pods</c> and <c>containers</c>, or <c>none</c>. Null for <c>/var/log</c> if
    /// this agent has <c>/var/lib/kubelet</c>.
    /// </summary>
    public string? LogDirectory { get; init; }

    /// <summary>The number of nodes to simulate.</summary>
    public int SimulatedNodes { get; init; } = 1;

    /// <summary>The resources of each simulated node.</summary>
    public NodeCapacity SimulatedCapacity { get; init; } = NodeCapacity.SimulatedDefault;

    /// <summary>
    /// The run time of a simulated pod with restart policy Never or OnFailure that has no
    /// <c>controlplane.dev/run-seconds</c>.
    /// </summary>
    public TimeSpan SimulatedRunTime { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>Returns the IP address of a simulated pod. If null, pods have their node's address.</summary>
    public Func<Pod, string>? SimulatedPodAddress { get; init; }

    /// <summary>The node's capacity, or null to detect it from the host.</summary>
    public NodeCapacity? Capacity { get; init; }

    /// <summary>Replaces the memory of the node's capacity, unless it is null.</summary>
    public long? MemoryCapacityBytes { get; init; }

    /// <summary>The capacity that pods cannot request, or null for none. Ignored for simulated nodes.</summary>
    public NodeReservation? Reservation { get; init; }

    /// <summary>Node labels, in addition to hostname, os and arch.</summary>
    public ImmutableDictionary<string, string> Labels { get; init; } = ImmutableDictionary<string, string>.Empty;

    /// <summary>Taints to set when the node is first registered. An existing node keeps its taints.</summary>
    public IReadOnlyList<Taint> Taints { get; init; } = [];

    /// <summary>
    /// The servers (<c>https://host:port</c>) to open agent streams to until Endpoints <c>default/kubernetes</c> lists
    /// some. If both are empty, logs cannot be read.
    /// </summary>
    public ImmutableArray<Uri> Servers { get; init; } = [];

    /// <summary>
    /// Called with the servers in Endpoints <c>default/kubernetes</c> after each read, so that the client can fail over
    /// if the configured server dies.
    /// </summary>
    public Action<ImmutableArray<Uri>> OnServersKnown { get; init; } = _ => { };

    /// <summary>Shared with the host's own periodic requests.</summary>
    public PollInterval PollInterval { get; init; } = new();

    /// <summary>
    /// Opens a WebSocket to a <c>wss://</c> or <c>ws://</c> URL with the agent's credentials. If null, connects without
    /// credentials.
    /// </summary>
    public Func<Uri, CancellationToken, Task<WebSocket>>? ConnectStreamAsync { get; init; }

    /// <summary>
    /// The time without a heartbeat after which a node is considered unreachable, until a server sends its own value.
    /// Leases are renewed four times per period.
    /// </summary>
    public TimeSpan NodeGracePeriod { get; init; } = TimeSpan.FromSeconds(40);

    /// <summary>
    /// The time after the agent's start from which pods that may run twice start without a server's confirmation.
    /// </summary>
    public TimeSpan ConfirmationTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>Whether to route to other nodes' pods at once, instead of when a pod first needs that.</summary>
    public bool AlwaysRoutes { get; init; }

    /// <summary>Whether load balancers and node ports are open only on loopback, as in <c>dev</c>.</summary>
    public bool PublishesOnLoopback { get; init; }

    /// <summary>Used by <see cref="AgentHost.ShutDownAsync"/>.</summary>
    public ShutdownLimits ShutdownLimits { get; init; } = new();

    /// <summary>The interval at which an unchanged node status is reported again.</summary>
    public TimeSpan NodeStatusInterval { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>The sampling interval of the usage history, at least a second. A pod lends after 30 samples.</summary>
    public TimeSpan UsageInterval { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>The maximum size of a container's log. The oldest output is dropped.</summary>
    public long LogSizeMaxBytes { get; init; } = 64L << 20;

    /// <summary>How long a log stays after its container has exited.</summary>
    public TimeSpan LogRetention { get; init; } = TimeSpan.FromDays(7);

    /// <summary>The total size of those logs. If null, it follows from the size of the disk.</summary>
    public long? LogRetentionBytes { get; init; }

    /// <summary>The size of a namespace's job results from which its tasks wait. Null for 10% of the disk.</summary>
    public long? JobResultsBytes { get; init; }

    /// <summary>
    /// The eviction thresholds. With less free memory or disk, the agent evicts pods that exceed their requests. If
    /// they are too low, the OOM killer runs or the disk fills before the agent's next check.
    /// </summary>
    public (long Memory, long Disk) FreeMinBytes { get; init; } = (100 << 20, 500 << 20);

    /// <summary>
    /// Directories to hide from pods in addition to <see cref="DataDirectory"/>, such as the data directory of a server
    /// on this host. Requires root.
    /// </summary>
    public ImmutableArray<string> HiddenDirectories { get; init; } = [];

    /// <summary>Registry mirrors and insecure registries.</summary>
    public RegistryAddresses Registries { get; init; } = RegistryAddresses.Default;

    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>The source of retry jitter. Must be thread-safe.</summary>
    public Random Random { get; init; } = Random.Shared;

    /// <summary>The agent's logger.</summary>
    public ILogger Logger { get; init; } = NullLogger.Instance;
}
