namespace ControlPlane.Hosting;

/// <summary>The settings of <c>controlplane agent</c>, one row each.</summary>
internal static class AgentFlags
{
    public static readonly SettingTable Table = new();

    public static readonly Setting KubeConfig = Table.Add(
        "kubeconfig", "FILE", "Join with an administrator's kubeconfig instead of a token.");

    public static readonly Setting Server = Table.Add("server", "URL,…", "One server or several; with a join token.");

    public static readonly Setting TokenFile = Table.Add(
        "token-file", "FILE",
        "File with the join token, from `controlplane init` or `controlplane token create`. CONTROLPLANE_TOKEN "
            + "may hold the "
        + "token itself.");

    public static readonly Setting Token = Table.Add(new("token", "TOKEN", "The join token itself.")
    {
        IsSecret = true,
    });

    public static readonly Setting Name = Table.Add("name", "N", "The node's name (default: the machine's).");

    public static readonly Setting Address = Table.Add(
        "node-ip", "ADDRESS", "The address at which other nodes reach this one (default: the machine's first).");

    public static readonly Setting Data = Table.Add(
        "data", "DIR", "Where pods, logs and state lie (default ./.controlplane-agent). One agent a folder.");

    public static readonly Setting Labels = Table.Add(
        "node-labels", "NAME=VALUE,…", "Labels of the node, such as topology.kubernetes.io/zone=a.");

    public static readonly Setting Taints = Table.Add(
        "register-with-taints", "NAME=VALUE:EFFECT,…",
        "Taints of the node when it is registered for the first time, such as team=a:NoSchedule.");

    public static readonly Setting Runtime = Table.Add(
        "runtime", "auto|images|process|oci",
        "Whether pods run their images or programs of this machine. `auto` (default): their images where the agent "
            + "can run images, which needs root; elsewhere a pod's command runs on the machine. Annotation "
            + "controlplane.dev/runtime wins, except with `oci` or `oci:SOCKET`, which hands all pods to containerd.");

    public static readonly Setting Registries = Table.Add(
        "registries", "NAME=URL,…",
        "Mirrors (docker.io=https://mirror.example) and registries without TLS "
            + "(registry.lan:5000=http://registry.lan:5000).");

    public static readonly Setting SimulatedNodes = Table.Add(
        "simulated-nodes", "N", "Play N nodes without running anything: for tests of scale.");

    public static readonly Setting SimulatedCapacity = Table.Add(
        "simulated-capacity", "cpu=32,memory=128Gi,pods=110", "What each simulated node has.");

    public static readonly Setting SimulatedRunSeconds = Table.Add(
        "simulated-run-seconds", "S", "How long simulated pods run that are meant to end (default 3).");
}
