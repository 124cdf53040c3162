using ControlPlane.Cli.Runtime;
using ControlPlane.Server.Hosting;

namespace ControlPlane.Cli.Daemons;

/// <summary>The line in which <c>server</c> and <c>dev</c> print the dashboard's address.</summary>
internal static class LoginLine
{
    /// <summary>Set by a parent that reads the login link from standard output.</summary>
    public const string ForceVariable = "CONTROLPLANE_PRINT_LOGIN";

    /// <summary>The link logs in as an administrator, so it stays out of a journal and a CI log.</summary>
    public static void Print(ServerHost server, Terminal terminal)
    {
        if (server.NewDashboardLink("127.0.0.1") is not { } link) return;
        var isPrivate = !terminal.IsOutRedirected || Environment.GetEnvironmentVariable(ForceVariable) == "1";
        var line = isPrivate ? $"{link}" : $"{$"{link}".Split('#')[0]} (log in with `controlplane dashboard`)";
        terminal.Out.WriteLine($"Dashboard: {line}");
    }
}
