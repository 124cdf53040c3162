using System.CommandLine.Parsing;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli;

/// <summary>Rejects the commands that run a server or a node, or work on its files, on macOS and Windows.</summary>
internal static class LinuxCommands
{
    private static readonly string[] Names =
    [
        "tour", "dev", "setup", "init", "server", "agent", "ingress-proxy", "install", "uninstall", "image load",
        "image list", "image prune", "backup restore", "snapshot restore", "member force-new-cluster",
    ];

    /// <exception cref="UserException">The command needs Linux, and this is another system.</exception>
    public static void Check(CommandResult result, Terminal terminal)
    {
        var name = result.Parent is CommandResult { Parent: not null } group
            ? $"{group.Command.Name} {result.Command.Name}" : result.Command.Name;
        if (Names.Contains(name)) Require(name, terminal);
    }

    /// <exception cref="UserException">This is not Linux.</exception>
    public static void Require(string command, Terminal terminal)
    {
        if (terminal.IsLinux) return;
        throw new UserException($"`controlplane {command}` needs Linux. Run it on a Linux host, in a VM or in "
            + "WSL 2, and use the client commands from here with that cluster's kubeconfig.");
    }
}
