using System.Reflection;
using System.Text.RegularExpressions;
using ControlPlane.Api.Records;
using ControlPlane.Client.Http;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Runtime.Plugins;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Plugin;

/// <summary>Runs one version of a plug-in's code: installs its kinds, waits for the others, and reconciles.</summary>
internal sealed partial class PluginRunner(Assembly assembly, IResourceClient client, ILogger logger, TextWriter output)
{
    // A directory that outlives the process, for a plug-in that is not hosted.
    private const string StateVariable = "CONTROLPLANE_PLUGIN_STATE";

    private const string LastExitVariable = "CONTROLPLANE_PLUGIN_LAST_EXIT";

    private static readonly TimeSpan ServerRetryDelay = TimeSpan.FromSeconds(1);

    private readonly string _name = Variable(PluginProtocol.HostVariable) ?? NameOf(assembly);

    /// <summary>
    /// Returns the name that <c>plugin add</c> derives too, so that both find the same finalizers, results and
    /// definitions.
    /// </summary>
    public static string NameOf(Assembly assembly) =>
        PluginContext.SlugOf(WordBoundary().Replace(assembly.GetName().Name!, "-"));

    /// <summary>Runs until canceled, and then completes normally.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var reconcilers = ReconcilerSet.Of(assembly);
        if (reconcilers.Kinds.IsEmpty)
        {
            throw new ArgumentException(
                "the plug-in has no reconciler: write a class that implements IReconciler<T> and has a"
                + " parameterless constructor");
        }

        var report = new PluginStateReporter(new StackLogger(logger, TimeProvider.System));
        using var faults = CreateIsolator(report);
        var memory = new PluginMemory(report, TimeProvider.System);
        PluginWatchdog.OnServerExit = faults.Dispose;
        PluginWatchdog.Memory = memory;
        using var running = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var reporting = PluginWatchdog.IsHosted
            ? report.RunAsync(reconcilers.Kinds, faults, memory, output, running.Token) : Task.CompletedTask;
        try
        {
            var inlineStatus = await WhenServerRespondsAsync(reconcilers, report, cancellationToken);
            var workers = ControllerManager.DefaultWorkers;
            // A hung reconcile keeps its thread, which must not delay the other workers or the timeout.
            ThreadPool.GetMinThreads(out var threads, out var ioThreads);
            ThreadPool.SetMinThreads(Math.Max(threads, workers * (reconcilers.Kinds.Length + 1)), ioThreads);
            var controllers = reconcilers.With(workers, new(_name, faults) { InlineStatusKinds = inlineStatus });
            await new ControllerManager(client, context =>
            {
                report.Informers = context.Informers;
                var created = controllers.Select(make => make(context)).ToList();
                memory.Track(context.Informers.All);
                report.Watched = [.. context.Informers.All];
                return created;
            }, logger: report).RunAsync(cancellationToken);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // Stopped or reloaded while it waited for a definition.
        }
        finally
        {
            await running.CancelAsync();
            await reporting;
        }
    }

    private static string? Variable(string name) =>
        Environment.GetEnvironmentVariable(name) is { Length: > 0 } value ? value : null;

    [GeneratedRegex("[._ ]+|(?<=[a-z0-9])(?=[A-Z])")]
    private static partial Regex WordBoundary();

    private FaultIsolator CreateIsolator(ILogger log)
    {
        var directory = Variable(StateVariable) ?? (PluginWatchdog.IsHosted ? Variable("HOME") : null);
        return new(
            directory is null ? null : Path.Combine(directory, $".controlplane-plugin.{_name}"),
            $"{assembly.ManifestModule.ModuleVersionId} {HotReload.Count}", Variable(LastExitVariable),
            TimeProvider.System, log)
        {
            // Only an exit frees the hung thread, and only a server restarts the plug-in afterwards.
            OnHang = PluginWatchdog.IsHosted ? PluginWatchdog.Terminate : null,
        };
    }

    private async Task<HashSet<GroupVersionKind>> WhenServerRespondsAsync(
        ReconcilerSet reconcilers, ILogger log, CancellationToken cancellationToken)
    {
        for (var isFirst = true; ; isFirst = false)
        {
            try
            {
                return await PrepareKindsAsync(reconcilers, log, cancellationToken);
            }
            catch (ServerUnreachableException unreachable)
            {
                // The server has not started yet or is restarting.
                if (isFirst) output.WriteLine($"waiting for the server: {unreachable.Message}");
                await Task.Delay(ServerRetryDelay, cancellationToken);
            }
        }
    }

    // Returns the custom kinds without a status subresource.
    private async Task<HashSet<GroupVersionKind>> PrepareKindsAsync(
        ReconcilerSet reconcilers, ILogger log, CancellationToken cancellationToken)
    {
        var installer = new DefinitionInstaller(client, _name, TimeProvider.System, log);
        var installed = new List<string>();
        foreach (var definition in RecordKinds.DefinitionsIn(assembly))
        {
            if (await installer.InstallAsync(definition, cancellationToken))
            {
                installed.Add(definition.Document.Text("spec", "names", "kind"));
            }
        }

        var probe = new CustomKindProbe(client, TimeProvider.System, log);
        var inlineStatus = new HashSet<GroupVersionKind>();
        var kinds = reconcilers.Interests
            .SelectMany(interest => interest.Sources.Select(source => source.Resource).Prepend(interest.Primary));
        foreach (var kind in kinds.Distinct().Where(kind => !ResourceFacts.Has(kind.Kind)))
        {
            if (!await probe.WaitAsync(kind, cancellationToken)) inlineStatus.Add(kind.Kind);
        }

        output.WriteLine(installed.Count == 0
            ? $"watching {string.Join(", ", reconcilers.Kinds)}"
            : $"{string.Join(", ", installed)} installed; watching");
        return inlineStatus;
    }
}
