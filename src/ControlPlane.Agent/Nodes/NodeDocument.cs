using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Nodes;

/// <summary>A node that this agent manages.</summary>
/// <param name="Labels">Labels in addition to the well-known ones.</param>
internal sealed record NodeIdentity(string Name, string Address, NodeCapacity Capacity, NodeSystemInfo SystemInfo,
    IReadOnlyDictionary<string, string> Labels)
{
    public string? ExternalAddress { get; init; }

    /// <summary>The taints to set when the node is first registered.</summary>
    public IReadOnlyList<Taint> Taints { get; init; } = [];

    /// <summary>What is subtracted from the capacity, or null if all of it is allocatable.</summary>
    public NodeReservation? Reservation { get; init; }

    /// <summary>Why the node cannot protect regular pods from borrowers, or null if it can.</summary>
    public string? ReclaimObstacle { get; init; }

    /// <summary>The condition's transition time: a restart can add or change it while the node stays ready.</summary>
    public DateTimeOffset? ReclaimProbedAt { get; init; }

    /// <summary>Adds the resources of device plug-ins to a status.</summary>
    public Action<JsonObject>? AddDevices { get; init; }

    /// <summary>Part of a new Node, whose creation would otherwise release the volumes that are mounted.</summary>
    public Func<IReadOnlyCollection<string>>? VolumesInUse { get; init; }

    /// <summary>Whether the node is simulated and runs no real containers.</summary>
    public bool IsSimulated => Labels.ContainsKey(Node.SimulatedLabel);
}

/// <summary>Builds the Node object and its patches. Pure.</summary>
internal static class NodeDocument
{
    /// <summary>Builds the object for registering a new node.</summary>
    /// <param name="agentId">See <see cref="NodeOwnership"/>.</param>
    public static JsonObject Create(NodeIdentity node, string agentId, NodePressure pressure, DateTimeOffset now)
    {
        var spec = new JsonObject();
        var taints = new JsonArray([.. node.Taints.Select(ToJson)]);
        if (node.IsSimulated) taints.Add((JsonNode)ToJson(SimulatedTaint));
        if (taints.Count > 0) spec["taints"] = taints;
        var status = Status(node, pressure, pressure, now, now);
        if (node.VolumesInUse?.Invoke() is { Count: > 0 } inUse) status.SetTexts("volumesInUse", [.. inUse]);
        return new()
        {
            ["apiVersion"] = "v1",
            ["kind"] = "Node",
            ["metadata"] = new JsonObject
            {
                ["name"] = node.Name,
                ["labels"] = Labels(node),
                ["annotations"] = Ownership(agentId),
            },
            ["spec"] = spec,
            ["status"] = status,
        };
    }

    /// <summary>
    /// Builds a merge patch that claims an existing node for this agent and sets its labels. Other labels are kept.
    /// </summary>
    /// <param name="resourceVersion">The precondition: the patch fails with a conflict if the node has changed.</param>
    public static JsonObject OwnershipPatch(NodeIdentity node, string agentId, long resourceVersion) => new()
    {
        ["metadata"] = new JsonObject
        {
            ["resourceVersion"] = resourceVersion.ToString(CultureInfo.InvariantCulture),
            ["labels"] = Labels(node),
            ["annotations"] = Ownership(agentId),
        },
    };

    /// <summary>Builds a strategic merge patch for <c>nodes/status</c>.</summary>
    /// <param name="before">The pressure that was last reported.</param>
    /// <param name="readySince">The conditions' <c>lastTransitionTime</c>, or null to leave it unchanged.</param>
    public static JsonObject StatusPatch(
        NodeIdentity node, NodePressure pressure, NodePressure before, DateTimeOffset now, DateTimeOffset? readySince)
    {
        return new() { ["status"] = Status(node, pressure, before, now, readySince) };
    }

    private static JsonObject Ownership(string agentId) => new() { [Node.AgentAnnotation] = agentId };

    // Prefer real nodes: a pod on a simulated one appears to run but does nothing.
    private static readonly Taint SimulatedTaint = new(Node.SimulatedLabel, "true", "PreferNoSchedule");

    private static JsonObject ToJson(Taint taint)
    {
        var json = new JsonObject { ["key"] = taint.Key, ["effect"] = taint.Effect };
        if (taint.Value is not null) json["value"] = taint.Value;
        return json;
    }

    private static JsonObject Status(
        NodeIdentity node, NodePressure pressure, NodePressure before, DateTimeOffset now, DateTimeOffset? since)
    {
        var resources = new JsonObject();
        var allocatable = new JsonObject();
        foreach (var (name, quantity) in node.Capacity.Resources)
        {
            resources[name] = quantity;
            allocatable[name] = node.Reservation?.Subtract(name, quantity) ?? quantity;
        }

        var status = new JsonObject
        {
            ["capacity"] = resources,
            ["allocatable"] = allocatable,
            ["conditions"] = new JsonArray(
                Condition("MemoryPressure", pressure.Memory, "AgentHasInsufficientMemory", "AgentHasSufficientMemory",
                    "agent has sufficient memory available", now, pressure.Memory == before.Memory ? since : now),
                Condition("DiskPressure", pressure.Disk, "AgentHasDiskPressure", "AgentHasNoDiskPressure",
                    "agent has no disk pressure", now, pressure.Disk == before.Disk ? since : now),
                Condition("PIDPressure", false, "AgentHasInsufficientPID",
                    "AgentHasSufficientPID", "agent has sufficient PID available", now, since),
                Ready(node, pressure, now, pressure.IsReady == before.IsReady ? since : now)),
            ["addresses"] = new JsonArray(
                new JsonObject { ["type"] = "InternalIP", ["address"] = node.Address },
                new JsonObject { ["type"] = "Hostname", ["address"] = node.Name }),
            ["nodeInfo"] = SystemInfo(node.SystemInfo),
        };
        if (node.ExternalAddress is { } external)
        {
            var entry = new JsonObject { ["type"] = "ExternalIP", ["address"] = external };
            status["addresses"]!.AsArray().Insert(1, entry);
        }

        node.AddDevices?.Invoke(status);
        if (pressure.GpuFaults is { } faults)
        {
            var gpus = Condition(GpuUse.NodeCondition, faults.Length > 0,
                pressure.LacksGpuDriver ? GpuUse.NoDriverReason : "GpuFault", "NoGpuFault", "", now,
                faults == before.GpuFaults ? since : now);
            gpus["message"] = faults.Length > 0 ? faults : "the agent has withdrawn no GPU";
            status["conditions"]!.AsArray().Insert(0, gpus);
        }

        if (pressure.Limitations is not { } limits) return status;
        var limited = Condition(
            "ContainersLimited", limits.Length > 0, "MachineLacksFeature", "NothingMissing", "", now, since);
        limited["message"] = limits.Length > 0 ? limits : "no missing host features were detected";
        // Tools expect Ready to be the last condition.
        status["conditions"]!.AsArray().Insert(0, limited);
        var reclaim = Condition("ReclaimUnavailable", node.ReclaimObstacle is not null, "CannotIsolateBorrowers",
            "CanIsolateBorrowers", "the node can lend idle requests", now, node.ReclaimProbedAt ?? since);
        if (node.ReclaimObstacle is { } why) reclaim["message"] = $"the node offers no revocable capacity: {why}";
        status["conditions"]!.AsArray().Insert(1, reclaim);
        return status;
    }

    private static JsonObject Ready(NodeIdentity node, NodePressure pressure, DateTimeOffset now, DateTimeOffset? since)
    {
        var (reason, message) = pressure switch
        {
            { IsShuttingDown: true } => (Node.ShutdownReason, "node is shutting down"),
            { MovedTo: { } actual } => (Node.AddressLostReason, $"Its host has lost the address {node.Address}, and "
                + $"is at {actual}. Give the address back, or run there: controlplane setup --node-ip {actual}."),
            _ => ("AgentReady", "agent is posting ready status"),
        };
        return Condition("Ready", pressure.IsReady, reason, reason, message, now, since);
    }

    private static JsonObject Labels(NodeIdentity node)
    {
        var labels = new JsonObject
        {
            ["kubernetes.io/hostname"] = node.Name,
            ["kubernetes.io/os"] = node.SystemInfo.OperatingSystem,
            ["kubernetes.io/arch"] = node.SystemInfo.Architecture,
            ["beta.kubernetes.io/os"] = node.SystemInfo.OperatingSystem,
            ["beta.kubernetes.io/arch"] = node.SystemInfo.Architecture,
        };
        foreach (var (name, value) in node.Labels.ByName()) labels[name] = value;
        return labels;
    }

    private static JsonObject Condition(string type, bool isTrue,
        string reasonWhenTrue, string reasonWhenFalse, string message, DateTimeOffset now, DateTimeOffset? since)
    {
        var condition = new JsonObject
        {
            ["type"] = type,
            ["status"] = isTrue ? "True" : "False",
            ["reason"] = isTrue ? reasonWhenTrue : reasonWhenFalse,
            ["message"] = isTrue && type != "Ready" ? reasonWhenTrue : message,
            ["lastHeartbeatTime"] = Timestamps.Format(now),
        };
        if (since is { } time) condition["lastTransitionTime"] = Timestamps.Format(time);
        return condition;
    }

    private static JsonObject SystemInfo(NodeSystemInfo info) => new()
    {
        ["machineID"] = info.MachineID,
        ["systemUUID"] = info.SystemUUID,
        ["bootID"] = info.BootID,
        ["kernelVersion"] = info.KernelVersion,
        ["osImage"] = info.OsImage,
        ["containerRuntimeVersion"] = info.ContainerRuntimeVersion,
        ["kubeletVersion"] = info.KubeletVersion,
        ["kubeProxyVersion"] = info.KubeProxyVersion,
        ["operatingSystem"] = info.OperatingSystem,
        ["architecture"] = info.Architecture,
    };
}

/// <summary>The node's pressure conditions.</summary>
/// <param name="Limitations">
/// A description of the container features that the host lacks, or null if the node runs no containers.
/// </param>
internal readonly record struct NodePressure(bool Memory, bool Disk, string? Limitations = null)
{
    // The kubelet's default thresholds: 100 MiB of memory, 10% of the file system and 5% of its inodes.
    private const long MemoryMinBytes = 100 << 20;

    /// <summary>Makes the node not ready.</summary>
    public bool IsShuttingDown { get; init; }

    /// <summary>The host's present address if it has lost the node's, which makes the node not ready.</summary>
    public string? MovedTo { get; init; }

    /// <summary>What keeps pods from GPUs, or an empty string. Null on a host without GPUs.</summary>
    public string? GpuFaults { get; init; }

    public bool LacksGpuDriver { get; init; }

    public bool IsReady => !IsShuttingDown && MovedTo is null;

    public static NodePressure Of(string data)
    {
        var drive = new DriveInfo(Path.GetFullPath(data));
        return new(HostMemory.AvailableBytes() < MemoryMinBytes,
            drive.AvailableFreeSpace < drive.TotalSize / 10 || Inodes.Of(data).AreLow);
    }
}
