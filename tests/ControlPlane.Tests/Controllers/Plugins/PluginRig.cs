using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Runtime.Plugins;
using ControlPlane.Harness;
using ControlPlane.Plugin;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Controllers.Plugins;

/// <summary>Runs a plug-in's reconciler of ConfigMaps on the in-memory server, without the built-in ones.</summary>
internal sealed class PluginRig : IAsyncDisposable
{
    private CancellationTokenSource _process = new();
    private Task _running = Task.CompletedTask;

    public PluginRig() => Api.Create(Namespace.Resource, Parse("""{"metadata":{"name":"kube-system"}}"""));

    public TestApi Api { get; } = new();

    public PluginStateReporter Report { get; } = new(new LineLogger(_ => { }));

    public static JsonObject Parse(string json) => (JsonObject)JsonNode.Parse(json)!;

    /// <summary>Starts the reconciler with empty memory, after stopping the previous one.</summary>
    public async Task StartAsync<TReconciler>(TReconciler reconciler, FaultIsolator? faults = null)
        where TReconciler : IReconciler<ConfigMap>
    {
        await StopAsync();
        _process.Dispose();
        _process = new();
        var plugin = new PluginContext("test", faults ?? new(null, "", null, TimeProvider.System, NullLogger.Instance));
        _running = new ControllerManager(
            Api, context => [new PluginController<ConfigMap, TReconciler>(context, plugin, "c", reconciler, 2)],
            logger: Report).RunAsync(_process.Token);
    }

    /// <summary>Starts one reconciler per named plug-in, after stopping the previous ones.</summary>
    public async Task StartAllAsync(params (string Plugin, Scripted Reconciler)[] plugins)
    {
        await StopAsync();
        _process.Dispose();
        _process = new();
        var faults = new FaultIsolator(null, "", null, TimeProvider.System, NullLogger.Instance);
        _running = new ControllerManager(
            Api,
            context => plugins.Select(one => new PluginController<ConfigMap, Scripted>(
                context, new(one.Plugin, faults), "c", one.Reconciler, 2)),
            logger: Report).RunAsync(_process.Token);
    }

    public async Task StopAsync()
    {
        await _process.CancelAsync();
        await _running;
    }

    public ResourceObject Create(string name, string data = "{}") =>
        Api.Create(ConfigMap.Resource, Parse($$"""{"metadata":{"name":"{{name}}"},"data":{{data}} }"""));

    public Task UntilAsync(Func<bool> condition, string what) => Api.Until(() => condition() ? Api : null, what);

    public Task<Event> EventAsync(string reason) =>
        Api.Until(() => Api.All<Event>().FirstOrDefault(item => item.Reason == reason), $"an event {reason}");

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _process.Dispose();
    }
}

/// <summary>A reconciler that is given as a function.</summary>
internal class Scripted(Func<ConfigMap, World, Plan> reconcile) : IReconciler<ConfigMap>
{
    public static string Name => "scripted";

    public static Interest Interest => Interest.For<ConfigMap>(item => item.Data?.ContainsKey("ignored") != true)
        .Owns<Secret>().Owns<Deployment>().Owns<Ingress>();

    public Plan Reconcile(ConfigMap resource, World world) => reconcile(resource, world);
}
