using ControlPlane.Harness;
using ControlPlane.Nemesis.Targets;

namespace ControlPlane.Nemesis.WholeCluster;

/// <summary>Servers whose API is behind a proxy, and agents, which take the places of the layout's spares.</summary>
internal sealed class ClusterTarget : ControlPlaneTarget
{
    public override bool SupportsFaultLibrary => false;

    public static string NameOf(Layout layout, int host) =>
        host < layout.FirstCount ? Layout.NameOf(host) : $"agent{host - layout.FirstCount}";

    /// <summary>Returns the path of an administrator's kubeconfig for one server, which bypasses its proxy.</summary>
    public static string KubeConfigOf(Layout layout, int server) => layout.Scratch[$"kubeconfig-{server}"];

    public override (string Program, IReadOnlyList<string> Arguments) CommandLineOf(
        Layout layout, int member, IReadOnlyList<int>? joins)
    {
        var urls = layout.ApiProxyPorts.Take(layout.FirstCount).Select(port => $"https://127.0.0.1:{port}");
        return (BinaryProcess.BinaryPath, member >= layout.FirstCount ?
        [
            "agent", "--name", NameOf(layout, member), "--data", layout.Scratch[NameOf(layout, member)],
            "--server", string.Join(',', urls), "--token-file", Path.Combine(layout.Scratch[Seed], "join-token"),
            "--runtime", "process", "--node-ip", "127.0.0.1",
        ] :
        [
            .. base.CommandLineOf(layout, member, joins).Arguments,
            "--advertise", $"127.0.0.1:{layout.ApiProxyPorts[member]}",
            // Short enough that the longer faults evict an agent's pods.
            "--node-monitor-grace-period", "10s",
            "--default-not-ready-toleration-seconds", "3", "--default-unreachable-toleration-seconds", "3",
        ]);
    }
}
