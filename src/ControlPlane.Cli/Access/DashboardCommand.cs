using System.CommandLine;
using ControlPlane.Cli.Membership;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Access;

/// <summary><c>controlplane dashboard</c>.</summary>
internal static class DashboardCommand
{
    public static Command Create(Terminal terminal)
    {
        var open = new Option<bool>("--open") { Description = "Also open the link in the default browser" };
        var command = new CommandWithExamples(
            "dashboard", "Print a single-use login link for the dashboard. It expires after an hour.", """
            controlplane dashboard
            controlplane dashboard --open
            """) { open, DashboardTokenCommand.Create(terminal) };
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var response = await MemberApi.SendAsync(
                cluster, terminal, HttpMethod.Post, "dashboard-links", null, cancellationToken);
            var server = cluster.Connection.CurrentServer;
            if (response["link"]?.ToString() is not { } text)
            {
                throw new UserException(
                    $"{server.Authority} has no dashboard; start the server with --dashboard-listen HOST:PORT");
            }

            var link = new Uri(text);
            terminal.Out.WriteLine(text);
            if (link.IsLoopback && !server.IsLoopback)
            {
                terminal.Error.WriteLine($"The dashboard on {server.Host} listens on loopback only. First forward "
                    + $"its port: ssh -L {link.Port}:127.0.0.1:{link.Port} {server.Host}");
            }

            if (parsed.GetValue(open)) Launcher.OpenInBrowser(link);
            return ExitCode.Success;
        });
        return command;
    }
}
