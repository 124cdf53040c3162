using System.Reflection;
using System.Runtime.InteropServices;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Client.Logging;
using ControlPlane.Controllers.Runtime;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Plugin;

/// <summary>The entry point of a plug-in, which runs its reconcilers against a cluster.</summary>
public static class Plugin
{
    /// <summary>
    /// Runs a plug-in: <c>return await Plugin.RunAsync(args);</c>. Installs the custom kinds declared in the entry
    /// assembly, and then runs its reconcilers until Ctrl-C. Under <c>dotnet watch</c>, a hot reload reconciles every
    /// object again with the new code.
    /// </summary>
    /// <param name="args">
    /// Optional <c>--kubeconfig FILE</c> and <c>--context NAME</c>. By default it uses the same cluster as
    /// <c>controlplane</c> does in the working directory.
    /// </param>
    /// <returns>The exit code: 0 if stopped, 1 on failure, or 2 for invalid arguments.</returns>
    public static async Task<int> RunAsync(string[] args)
    {
        if (args is ["--declaration"]) return DeclarationWriter.Print(Assembly.GetEntryAssembly()!);
        if (ArgumentsOf(args) is not var (kubeconfig, context))
        {
            Console.Error.WriteLine("usage: [--kubeconfig FILE] [--context NAME]");
            return 2;
        }

        using var stop = new CancellationTokenSource();
        using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);
        using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);
        try
        {
            var file = KubeConfig.Load(kubeconfig);
            var config = PluginWatchdog.IsHosted
                ? file.Resolve(context)
                : file.ResolveForUser(context, new ExecOptions(HasTerminal: !Console.IsInputRedirected, stop.Token));
            var assembly = Assembly.GetEntryAssembly()!;
            using var connection = new ApiConnection(config with { UserAgent = assembly.GetName().Name! })
            {
                OnWarning = text => Console.Error.WriteLine($"Warning: {text}"),
            };
            using var log = new ConsoleLog(Console.Out);
            if (PluginWatchdog.IsHosted) PluginWatchdog.Start();
            await using var admission = new AdmissionClient(assembly, connection, Console.Out);
            await RunAsync(assembly, new HttpResourceClient(connection), log, Console.Out, stop.Token);
            return 0;
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            return 0;
        }
        catch (Exception error) when (error is KubeConfigException or ApiException or ArgumentException
            && ExceptionSite.Find(error) is null)
        {
            Console.Error.WriteLine($"error: {error.Message}");
            return 1;
        }

        void Stop(PosixSignalContext signal)
        {
            if (stop.IsCancellationRequested) return;
            signal.Cancel = true;
            stop.Cancel();
        }
    }

    /// <summary>Runs until canceled.</summary>
    internal static async Task RunAsync(
        Assembly assembly, IResourceClient client, ILogger logger, TextWriter output,
        CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            using var untilReload = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, HotReload.Next);
            await new PluginRunner(assembly, client, logger, output).RunAsync(untilReload.Token);
            if (!cancellationToken.IsCancellationRequested) output.WriteLine("the code has changed");
        }
    }

    private static (string? KubeConfig, string? Context)? ArgumentsOf(ReadOnlySpan<string> args)
    {
        (string? KubeConfig, string? Context) found = default;
        while (args is [var name, var value, .. var rest])
        {
            if (name == "--kubeconfig") found.KubeConfig = value;
            else if (name == "--context") found.Context = value;
            else return null;
            args = rest;
        }

        return args.IsEmpty ? found : null;
    }
}
