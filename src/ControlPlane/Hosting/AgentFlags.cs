using ControlPlane.Server.Configuration;

namespace ControlPlane.Hosting;

/// <summary>The settings of <c>controlplane agent</c>.</summary>
internal static class AgentFlags
{
    public static readonly SettingTable Table = new();

    public static readonly Setting KubeConfig = Table.Add(
        "kubeconfig", "FILE", "Join with an administrator's kubeconfig instead of a token.");

    public static readonly Setting Server = Table.Add(
        "server", "URL,…", "URLs of one or more servers. Used with a join token.");

    public static readonly Setting TokenFile = Table.Add(
        "token-file", "FILE",
        "File with the join token, from `controlplane init` or `controlplane token create`. CONTROLPLANE_TOKEN "
            + "can hold the token itself.");

    public static readonly Setting Token = Table.Add(new("token", "TOKEN", "The join token itself.")
    {
        IsSecret = true,
    });

    public static readonly Setting Name = Table.Add("name", "N", "Node name (default: the hostname).");

    public static readonly Setting Address = Table.Add(
        "node-ip", "ADDRESS", "Address at which other nodes reach this one (default: the host's first address).");

    public static readonly Setting Data = Table.Add(
        "data", "DIR", "Directory for pods, logs and state (default ./.controlplane-agent). One per agent.");

    public static readonly Setting Labels = Table.Add(
        "node-labels", "NAME=VALUE,…", "Labels of the node, such as topology.kubernetes.io/zone=a.");

    public static readonly Setting Taints = Table.Add(
        "register-with-taints", "NAME=VALUE:EFFECT,…",
        "Taints to add when the node first registers, such as team=a:NoSchedule.");

    public static readonly Setting Runtime = Table.Add(
        "runtime", "auto|images|process|oci",
        "Whether pods run as containers or as host processes. `auto` (default) uses containers if the agent "
            + "can run images, which needs root, and otherwise runs a pod's command on the host. The annotation "
            + "controlplane.dev/runtime overrides this, except with `oci` or `oci:SOCKET`, which run all pods in "
            + "containerd.");

    public static readonly Setting Registries = Table.Add(
        "registries", "NAME=URL,…",
        "Mirrors (docker.io=https://mirror.example) and registries without TLS "
            + "(registry.lan:5000=http://registry.lan:5000).");

    public static readonly IReadOnlyList<Setting> Logs = Table.AddAll(LogSettings.Rows);

    public static readonly Setting SimulatedNodes = Table.Add(
        "simulated-nodes", "N", "Simulate N nodes that run nothing, for scale tests.");

    public static readonly Setting SimulatedCapacity = Table.Add(
        "simulated-capacity", "cpu=32,memory=128Gi,pods=110", "Capacity of each simulated node.");

    public static readonly Setting SimulatedRunSeconds = Table.Add(
        "simulated-run-seconds", "S", "Run time of simulated pods that run to completion (default 3).");
}
