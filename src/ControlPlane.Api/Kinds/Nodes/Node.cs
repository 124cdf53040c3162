using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Nodes;

/// <summary>A host that runs pods.</summary>
public sealed record Node : IResource<Node>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("", "v1", "nodes");

    public static JsonTypeInfo<Node> TypeInfo => field ??= KindJson.TypeInfo<Node>(new NodeJson());

    /// <summary>The label that is "true" on a node that only simulates its pods.</summary>
    public const string SimulatedLabel = "controlplane.dev/simulated";

    /// <summary>
    /// The annotation with the ID of the agent that manages the node. Absent on nodes created by other clients.
    /// </summary>
    public const string AgentAnnotation = "controlplane.dev/agent-id";

    /// <summary>The annotation with a random ID of the agent's process, which a copy of its disk lacks.</summary>
    internal const string InstanceAnnotation = "controlplane.dev/agent-instance";

    /// <summary>The annotation with the agent's <c>--node-ip</c>, if its host holds that address (ADR 247).</summary>
    internal const string HeldAddressAnnotation = "controlplane.dev/held-address";

    /// <summary>The reason of the warning that a rejected agent repeats while it waits for the node.</summary>
    internal const string DuplicateAgentReason = "DuplicateAgent";

    /// <summary>The reason of the <c>Ready</c> condition while the node's host lacks its address.</summary>
    internal const string AddressLostReason = "AddressLost";

    /// <summary>The taint by which an operator asserts that a node's host is off.</summary>
    public const string OutOfServiceTaint = "node.kubernetes.io/out-of-service";

    /// <summary>The label of a node that <c>setup</c> has installed beside a server. Agents cannot change it.</summary>
    internal const string ServerLabel = "node-restriction.kubernetes.io/controlplane-server";

    /// <summary>The reason of the <c>Ready</c> condition while the node's host shuts down (ADR 190).</summary>
    internal const string ShutdownReason = "NodeShutdown";

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public NodeSpec Spec { get; init => field = value ?? new(); } = new();

    public NodeStatus Status { get; init => field = value ?? new(); } = new();

    [JsonIgnore]
    public bool IsReady => Status.Conditions.IsTrue("Ready");

    internal string? InternalAddress => Status.Addresses.FirstOrDefault(one => one.Type == "InternalIP")?.Address;

    [JsonIgnore]
    public bool IsOutOfService => Spec.Taints.Any(taint => taint.Key == OutOfServiceTaint);
}

public sealed record NodeSpec
{
    /// <summary>Whether the node is cordoned.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool Unschedulable { get; init; }

    [JsonConverter(typeof(SharedPartConverter<ImmutableArray<Taint>>))]
    public ImmutableArray<Taint> Taints { get; init => field = value.IsDefault ? [] : value; } = [];

    public string? ProviderID { get; init; }

    /// <summary>The node's pod CIDR, such as <c>10.244.3.0/24</c>. If null, its pods use the host network.</summary>
    public string? PodCIDR { get; init; }
}

/// <summary>A taint, which repels pods that do not tolerate it.</summary>
/// <param name="Key">The key, such as <c>node.kubernetes.io/not-ready</c>.</param>
/// <param name="Value">The value. Null is equivalent to "".</param>
/// <param name="Effect"><c>NoSchedule</c>, <c>PreferNoSchedule</c> or <c>NoExecute</c>.</param>
/// <param name="TimeAdded">The time at which the taint was added. Set for <c>NoExecute</c>.</param>
public sealed record Taint(string Key = "", string? Value = null, string Effect = "", DateTimeOffset? TimeAdded = null);

public sealed record NodeStatus
{
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Capacity { get; init; }

    /// <summary>The resources available to pods. Defaults to the capacity.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Allocatable { get; init; }

    [JsonConverter(typeof(SharedPartConverter<ImmutableArray<Condition>>))]
    public ImmutableArray<Condition> Conditions { get; init => field = value.IsDefault ? [] : value; } = [];

    public ImmutableArray<NodeAddress> Addresses { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The attachable volumes that the node may have mounted.</summary>
    public ImmutableArray<string> VolumesInUse { get; init => field = value.IsDefault ? [] : value; } = [];

    [JsonConverter(typeof(SharedPartConverter<NodeSystemInfo>))]
    public NodeSystemInfo? NodeInfo { get; init; }
}

/// <summary>An address of a node.</summary>
/// <param name="Type"><c>InternalIP</c>, <c>ExternalIP</c> or <c>Hostname</c>.</param>
public sealed record NodeAddress(string Type = "", string Address = "");

public sealed record NodeSystemInfo
{
    public string MachineID { get; init => field = value ?? ""; } = "";

    public string SystemUUID { get; init => field = value ?? ""; } = "";

    public string BootID { get; init => field = value ?? ""; } = "";

    public string KernelVersion { get; init => field = value ?? ""; } = "";

    public string OsImage { get; init => field = value ?? ""; } = "";

    public string ContainerRuntimeVersion { get; init => field = value ?? ""; } = "";

    public string KubeletVersion { get; init => field = value ?? ""; } = "";

    public string KubeProxyVersion { get; init => field = value ?? ""; } = "";

    public string OperatingSystem { get; init => field = value ?? ""; } = "";

    public string Architecture { get; init => field = value ?? ""; } = "";
}

[JsonSerializable(typeof(Node))]
internal sealed partial class NodeJson : JsonSerializerContext;
