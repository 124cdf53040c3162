using System.Collections.Immutable;
using System.Reflection;
using System.Runtime.InteropServices;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Records;
using ControlPlane.Api.Resources;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Client.Logging;
using ControlPlane.Controllers;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Plugin;

/// <summary>The entry point of a plug-in, which runs its reconcilers against a cluster.</summary>
public static class Plugin
{
    private static readonly TimeSpan ServerRetryDelay = TimeSpan.FromSeconds(1);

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
            var config = KubeConfig.Load(kubeconfig).Resolve(context);
            var assembly = Assembly.GetEntryAssembly()!;
            using var connection = new ApiConnection(config with { UserAgent = assembly.GetName().Name! })
            {
                OnWarning = text => Console.Error.WriteLine($"Warning: {text}"),
            };
            using var log = new ConsoleLog(Console.Out);
            if (PluginWatchdog.IsHosted) PluginWatchdog.Start();
            await RunAsync(assembly, new HttpResourceClient(connection), log, Console.Out, stop.Token);
            return 0;
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            return 0;
        }
        catch (Exception error) when (error is KubeConfigException or ApiException or ArgumentException)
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
            var reconcilers = ReconcilerSet.Of(assembly, PluginWatchdog.IsHosted ? typeof(TimedReconciler<,>) : null);
            if (reconcilers.Kinds.IsEmpty)
            {
                throw new ArgumentException(
                    "the plug-in has no reconciler: write a class that implements IReconciler<T> and has a"
                    + " parameterless constructor");
            }

            var definitions = RecordKinds.DefinitionsIn(assembly);
            try
            {
                await InstallAsync(definitions, client, output, untilReload.Token);
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                continue;
            }

            output.WriteLine(definitions.IsEmpty
                ? $"watching {string.Join(", ", reconcilers.Kinds)}"
                : $"{string.Join(", ", definitions.Select(KindOf))} installed; watching");
            var report = new PluginStateReporter(logger);
            var controllers = reconcilers.With(new ControllerOptions().Workers);
            var runtime = new ControllerRuntime(client, logger: report, others: controllers)
            {
                HasBuiltIns = false,
                OnTermStarted = context => report.Informers = context.Informers,
            };
            var reporting = PluginWatchdog.IsHosted
                ? report.RunAsync(reconcilers.Kinds, output, untilReload.Token) : Task.CompletedTask;
            await runtime.RunAsync(untilReload.Token);
            await reporting;
            if (!cancellationToken.IsCancellationRequested) output.WriteLine("the code has changed");
        }
    }

    private static async Task InstallAsync(
        ImmutableArray<Manifest> definitions, IResourceClient client, TextWriter output,
        CancellationToken cancellationToken)
    {
        var installer = new DefinitionInstaller(client, TimeProvider.System);
        var isWaiting = false;
        foreach (var definition in definitions)
        {
            while (true)
            {
                try
                {
                    await installer.InstallAsync(definition, cancellationToken);
                    break;
                }
                catch (ServerUnreachableException unreachable)
                {
                    // The server has not started yet or is restarting.
                    if (!isWaiting) output.WriteLine($"waiting for the server: {unreachable.Message}");
                    isWaiting = true;
                    await Task.Delay(ServerRetryDelay, cancellationToken);
                }
            }
        }
    }

    private static string KindOf(Manifest definition) => definition.Document.Text("spec", "names", "kind");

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
