using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Controllers;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Scheduler;
using ControlPlane.Tests.Agent;
using ControlPlane.Tests.Agent.Runtimes;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Controllers.PersistentVolumes;

/// <summary>An API with running controllers. Objects are named as <c>pvc/data</c>.</summary>
internal sealed class StorageCluster : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private Task _running;

    public StorageCluster()
    {
        _running = new ControllerRuntime(Api).RunAsync(_stop.Token);
    }

    public TestApi Api { get; } = new();

    public static ResourceKey KeyOf(string id)
    {
        Assert.True(KindTable.Served.TryFindByUserInput(id.Split('/')[0], out var resource));
        return new(resource, resource.IsNamespaced ? "default" : null, id.Split('/')[1]);
    }

    /// <summary>Starts the scheduler, whose first round sees all objects that exist now.</summary>
    public void StartScheduler() => _running = Task.WhenAll(_running,
        new ControllerManager(Api, context => [new SchedulingLoop(context)], null, null).RunAsync(_stop.Token));

    public ResourceObject Create(string id, string members)
    {
        var key = KeyOf(id);
        var document = RuntimeNode.Parse($"{{{members}}}");
        (document["metadata"] ??= new JsonObject())["name"] = key.Name;
        if (key.Namespace is not null) document["metadata"]!["namespace"] = key.Namespace;
        return Api.Create(key.Resource, document);
    }

    public void AddVolume(string name, string spec, string access = "ReadWriteOnce") =>
        Create($"pv/{name}", $"spec: {{accessModes: [{access}], capacity: {{storage: 1Gi}}, {spec}}}");

    public ResourceObject AddClaim(string name, string spec, string access = "ReadWriteOnce") =>
        Create($"pvc/{name}", $"spec: {{accessModes: [{access}], resources: {{requests: {{storage: 1Gi}}}}, {spec}}}");

    /// <summary>Creates a claim and its volume of the driver <c>d.test</c>.</summary>
    public void AddDisk(string name, string access = "ReadWriteOnce", string? handle = null)
    {
        AddVolume(name, $"csi: {{driver: d.test, volumeHandle: {handle ?? name}}}", access);
        AddClaim(name, $"storageClassName: '', volumeName: {name}", access);
    }

    public void Patch(string id, string yaml) =>
        Api.Patch(KeyOf(id), RuntimeNode.Parse(yaml), yaml.StartsWith("status:") ? "status" : null);

    public void Delete(string id) => Api.Delete(KeyOf(id), new(GracePeriodSeconds: 0));

    public JsonObject? Find(string id) => Api.Find(KeyOf(id))?.ToDocument();

    public Task UntilAsync(string id, Func<JsonObject?, bool> holds) =>
        TestAgent.UntilAsync(() => holds(Find(id)), () => $"{id}: {Find(id)?.ToJsonString()}\n{Events()}");

    public Task UntilEventAsync(string text) => TestAgent.UntilAsync(() => Events().Contains(text), Events);

    public string Events() => string.Join('\n', Api.All<Event>().Select(one => one.Message));

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        _stop.Dispose();
    }
}
