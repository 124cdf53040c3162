using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent;
using ControlPlane.Agent.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Images.Registries;
using ControlPlane.Server.Configuration;

namespace ControlPlane.Cli.Hosting;

/// <summary>The settings of <c>controlplane agent</c>.</summary>
internal static class AgentFlags
{
    public static readonly SettingTable Table = new();

    public static readonly Setting<string> KubeConfig = Table.Text(
        "kubeconfig", "FILE", "Join with an administrator's kubeconfig instead of a token.");

    public static readonly Setting<string> Server = Table.Text(
        "server", "URL,…", "URLs of one or more servers. Used with a join token.");

    public static readonly Setting<string> TokenFile = Table.Text(
        "token-file", "FILE",
        "File with the join token, from `controlplane init` or `controlplane token create`. "
            + "CONTROLPLANE_TOKEN can hold the token itself.");

    public static readonly Setting<string> Token =
        Table.Add(new Setting<string>("token", "TOKEN", "The join token itself.", text => text) { IsSecret = true });

    public static readonly Setting<string> Name = Table.Text("name", "N", "Node name (default: the hostname).");

    public static readonly Setting<IPAddress> Address = Table.Add(
        "node-ip", "ADDRESS",
        "Address at which other nodes reach this one (default: that of the default route's link).",
        ParseAddress);

    public static readonly Setting<IPAddress> ExternalAddress = Table.Add(
        "node-external-ip", "ADDRESS", "Address at which visitors reach this node, for the status of Ingresses.",
        ParseAddress);

    public static readonly Setting<bool> AlwaysRoute = Table.Switch(
        "always-route", "Create the tunnel to other nodes at once, not when a pod first needs it. `setup` tests it.",
        byDefault: "false");

    public static readonly Setting<string> Data = Table.Text(
        "data", "DIR", "Directory for pods, logs and state. One per agent.", byDefault: ".controlplane-agent");

    public static readonly Setting<string> KubeletDirectory = Table.Text(
        "kubelet-dir", "DIR",
        "Directory for the sockets and mounts of CSI drivers and device plug-ins, absolute or relative to the agent's "
            + "data directory (default: /var/lib/kubelet, or `kubelet` without root or if that is taken).");

    public static readonly Setting<string> LogDirectory = Table.Text(
        "log-dir", "DIR",
        "Parent of the directories `pods` and `containers`, which have container logs for log shippers, or `none` "
            + "(default: /var/log if this agent has /var/lib/kubelet).");

    public static readonly Setting<TimeSpan> LogRetention = Table.Duration(
        "log-retention", "How long a container's log stays after its exit, even if its pod is deleted.",
        byDefault: "168h");

    public static readonly Setting<long> LogRetentionSize = Table.Bytes(
        "log-retention-size",
        "Total size of those logs. A namespace gets at most a quarter (default: 5% of the disk, at most 2Gi).",
        min: "1Mi");

    public static readonly Setting<long> JobResultsSize = Table.Bytes(
        "job-results-size",
        "Size of one namespace's job results from which its new tasks wait (default: 10% of the disk).", min: "1Mi");

    public static readonly Setting<ImmutableDictionary<string, string>> Labels = Table.Add(
        "node-labels", "NAME=VALUE,…", "Labels of the node, such as topology.kubernetes.io/zone=a.",
        NodeFlagParser.ParseLabels);

    public static readonly Setting<IReadOnlyList<Taint>> Taints = Table.Add(
        "register-with-taints", "NAME=VALUE:EFFECT,…",
        "Taints to add when the node first registers, such as team=a:NoSchedule.", NodeFlagParser.ParseTaints);

    public static readonly Setting<(AgentRuntime Kind, string? Socket)> Runtime = Table.Add(
        "runtime", "images|process|oci",
        "Whether pods run as containers or as host processes. With `images`, a pod fails if the agent cannot run its "
            + "image. The annotation controlplane.dev/runtime overrides this, except with `oci` or `oci:SOCKET`, "
            + "which run all pods in containerd.",
        ParseRuntime, byDefault: "images");

    public static readonly Setting<RegistryAddresses> Registries = Table.Add(
        "registries", "NAME=URL,…",
        "Mirrors (docker.io=https://mirror.example) and registries without TLS "
            + "(registry.lan:5000=http://registry.lan:5000).",
        RegistryAddresses.Parse);

    public static readonly Setting<long> MemoryCapacity = Table.Bytes(
        "memory-capacity", "Memory that pods can request (default: the host's). In a container, pass its limit.",
        min: "64Mi");

    public static readonly Setting<NodeReservation> SystemReserved = Table.Add(
        "system-reserved", "cpu=100m,memory=256Mi",
        "Capacity that pods cannot request (default: as shown, and no memory with --memory-capacity).",
        NodeReservation.Parse);

    public static readonly Setting<TimeSpan> UsageInterval = Table.Duration(
        "usage-interval", "Time between samples of the usage history. A pod lends idle requests after 30 samples.",
        byDefault: "10s", min: "1s", max: "10s");

    public static readonly IReadOnlyList<Setting> Logs = Table.AddAll(LogSettings.Rows);

    public static readonly Setting<int> SimulatedNodes = Table.Number(
        "simulated-nodes", "N", "Simulate N nodes that run nothing, for scale tests.", min: 1);

    public static readonly Setting<NodeCapacity> SimulatedCapacity = Table.Add(
        "simulated-capacity", "cpu=32,memory=128Gi,pods=110", "Capacity of each simulated node.", NodeCapacity.Parse);

    public static readonly Setting<int> SimulatedRunSeconds = Table.Number(
        "simulated-run-seconds", "S", "Run time of simulated pods that run to completion.", min: 1, byDefault: "3");

    private static IPAddress ParseAddress(string text) =>
        IPAddress.TryParse(text, out var address) && address.AddressFamily == AddressFamily.InterNetwork
            && address.ToString() == text
            ? address : throw new FormatException("specify an IPv4 address of this host, such as 10.0.0.7");

    private static (AgentRuntime Kind, string? Socket) ParseRuntime(string text) => text.Split(':', 2) switch
    {
        ["images" or "auto"] => (AgentRuntime.Images, null),
        ["process"] => (AgentRuntime.Process, null),
        ["oci"] => (AgentRuntime.Oci, null),
        ["oci", { Length: > 0 } socket] => (AgentRuntime.Oci, socket),
        _ => throw new FormatException("expected images, process, oci or oci:SOCKET"),
    };
}
