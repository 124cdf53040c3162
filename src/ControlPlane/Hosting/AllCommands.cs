using System.CommandLine;
using ControlPlane.Backups;
using ControlPlane.Cli;
using ControlPlane.Commands;
using ControlPlane.Deploy;
using ControlPlane.Doctor;
using ControlPlane.Plugins;

namespace ControlPlane.Hosting;

/// <summary>Builds the executable's complete command tree.</summary>
internal static class AllCommands
{
    /// <summary>
    /// Creates the root command. The commands that host a server or an agent are listed first in the help.
    /// </summary>
    public static RootCommand Create(Terminal terminal)
    {
        var (server, agent) = (ServerCommand.Create(), AgentCommand.Create());
        return CommandTree.Create(terminal,
            DevCommand.Create(terminal), InitCommand.Create(), server, agent, DeployCommand.Create(terminal),
            BackupCommand.Create(terminal), ImageCommand.Create(terminal),
            InstallCommand.Create(terminal, server, agent), UninstallCommand.Create(terminal, server, agent),
            DoctorCommand.Create(terminal), PluginCommand.Create(terminal), IngressProxyCommand.Create(terminal));
    }
}
