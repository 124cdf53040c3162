using System.CommandLine;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Logging;
using ControlPlane.IngressProxy;
using ControlPlane.IngressProxy.Listeners;

namespace ControlPlane.Cli.Daemons;

/// <summary><c>controlplane ingress-proxy</c>: the command of the built-in ingress's pods.</summary>
internal static class IngressProxyCommand
{
    public static Command Create(Terminal terminal)
    {
        var command = new Command("ingress-proxy", "Serve Ingresses. Agents start this command.") { Hidden = true };
        command.SetAction(async (_, stop) =>
        {
            var log = new ConsoleLog(terminal.Error.Unescaped);
            await using var proxy = new IngressProxyHost(ProxyPod.FromEnvironment(), TimeProvider.System, log)
            {
                History = terminal.Out.Unescaped,
            };
            await proxy.RunAsync(stop);
            return ExitCode.Success;
        });
        return command;
    }
}
