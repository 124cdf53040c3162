using System.CommandLine;
using System.Net;
using ControlPlane.Cli.Hosting;
using ControlPlane.Server.Configuration;

namespace ControlPlane.Cli.Daemons;

/// <summary>The settings of <c>controlplane dev</c>: some of the server's and the agent's, and its own.</summary>
internal static class DevFlags
{
    private const string AnyPort = "; port 0 picks a free port.";

    public static readonly SettingTable Table = new();

    public static readonly IReadOnlyList<Setting> Selected = Table.AddAll(
    [
        ServerFlags.Data with { Help = "Data directory.", Default = DevDirectory.DefaultName },
        ServerFlags.Listen with { Help = $"Listen address of the API{AnyPort}" },
        ServerFlags.DashboardListen with
        {
            Help = $"Listen address of the dashboard{AnyPort}",
            Default = "127.0.0.1:8080",
        },
        AgentFlags.SimulatedNodes, AgentFlags.Runtime, AgentFlags.Registries, AgentFlags.UsageInterval,
        AgentFlags.KubeletDirectory, AgentFlags.LogDirectory, AgentFlags.LogRetention, AgentFlags.LogRetentionSize,
        AgentFlags.JobResultsSize,
        ServerFlags.EtcdListen, ServerFlags.EtcdTls, ServerFlags.EtcdServers,
        ServerFlags.ClusterCidr, ServerFlags.ServiceRange, ServerFlags.AllowedOrigins, ServerFlags.MesosListen,
        ServerFlags.VolumeBackupTo, ServerFlags.VolumeBackupKeyFile,
        .. LogSettings.Rows,
    ]);

    public static readonly Setting<string> KubeConfig = Table.Text(
        "kubeconfig", "FILE", "Kubeconfig file to write (default DIR/kubeconfig); ~/.kube/config is never modified.");

    public static readonly Setting<bool> UserNamespace = Table.Switch(
        "user-namespace",
        "Without root, run in a user namespace, so that pods can use images and volumes. If false, only host "
            + "processes run, and they can use setuid binaries such as sudo.",
        byDefault: "true");

    public static readonly Setting<IPEndPoint> IngressListen = Table.Listen(
        "ingress-listen", $"HTTP address of the ingress, open while an Ingress exists{AnyPort}",
        byDefault: "127.0.0.1:8000");

    public static readonly Setting<IPEndPoint> IngressTlsListen = Table.Listen(
        "ingress-tls-listen", $"HTTPS address of the ingress, open while an Ingress exists{AnyPort}",
        byDefault: "127.0.0.1:8443");

    /// <summary>
    /// Reads only the runtime, the registries, the kubelet directory and the log settings from the environment.
    /// Others, such as <c>CONTROLPLANE_DATA</c>, belong to this host's real server or agent.
    /// </summary>
    public static Settings Read(ParseResult flags, Func<Setting, string?> variables) => Table.Read(
        flags, row => row == AgentFlags.Runtime || row == AgentFlags.KubeletDirectory || LogSettings.Rows.Contains(row)
            || row == AgentFlags.Registries ? variables(row) : null).Validate();
}
