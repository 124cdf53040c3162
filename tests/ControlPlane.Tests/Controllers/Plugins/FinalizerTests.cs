using System.Collections.Concurrent;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using static ControlPlane.Tests.Controllers.Plugins.PluginRig;

namespace ControlPlane.Tests.Controllers.Plugins;

public sealed class FinalizerTests : IAsyncDisposable
{
    private const string Finalizer = "controlplane.dev/test.c";

    private readonly PluginRig _rig = new();

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task The_finalizer_precedes_the_first_reconcile_and_stays_until_the_cleanup_has_succeeded()
    {
        var seen = new ConcurrentQueue<ObjectMeta>();
        var attempts = 0;
        await _rig.StartAsync(new Finalized(
            (item, _) =>
            {
                seen.Enqueue(item.Metadata);
                return new Plan().Event(item, "Normal", "Reconciled", "once");
            },
            (_, _) => new Plan().Call(
                "drop", "", _ => ++attempts < 3 ? throw new IOException("busy") : Task.FromResult("dropped"))));
        var site = _rig.Api.Create(
            ConfigMap.Resource, Parse("""{"metadata":{"name":"site","finalizers":["example.dev/other"]}}"""));
        await _rig.EventAsync("Reconciled");
        _rig.Api.Delete(site.Key);
        await _rig.UntilAsync(() => FinalizersOf(site) is ["example.dev/other"], "only the other finalizer");
        Assert.Equal(3, attempts);
        Assert.All(seen, metadata => Assert.True(!metadata.IsBeingDeleted && metadata.Finalizers?.Length == 2));
    }

    [Fact]
    public async Task A_cleanup_that_asks_for_a_requeue_keeps_the_object()
    {
        var rounds = 0;
        await _rig.StartAsync(new Finalized(
            (_, _) => new(), (_, _) => ++rounds < 4 ? new Plan().RequeueAfter(TimeSpan.Zero) : new()));
        var site = _rig.Create("site");
        await _rig.UntilAsync(() => FinalizersOf(site) is [Finalizer], "the finalizer");
        _rig.Api.Delete(site.Key);
        await _rig.UntilAsync(() => _rig.Api.Find(site.Key) is null, "the deletion");
        Assert.True(rounds >= 4);
    }

    [Fact]
    public async Task An_object_that_no_longer_matches_the_predicate_is_still_finalized()
    {
        await _rig.StartAsync(new Finalized((_, _) => new(), (_, _) => new()));
        var ignored = _rig.Create("ignored", """{"ignored":""}""");
        var site = _rig.Create("site");
        await _rig.UntilAsync(() => FinalizersOf(site) is [Finalizer], "the finalizer");
        await _rig.StopAsync();
        _rig.Api.Patch(site.Key, Parse("""{"data":{"ignored":""}}"""));
        _rig.Api.Delete(site.Key);
        await _rig.StartAsync(new Finalized((_, _) => new(), (_, _) => new()));
        await _rig.UntilAsync(() => _rig.Api.Find(site.Key) is null, "the deletion");
        Assert.Empty(FinalizersOf(ignored));
    }

    private string[] FinalizersOf(ResourceObject item) =>
        [.. _rig.Api.Find(item.Key)!.As<ConfigMap>().Metadata.Finalizers ?? []];

    private sealed class Finalized(Func<ConfigMap, World, Plan> reconcile, Func<ConfigMap, World, Plan> finalize)
        : Scripted(reconcile), IFinalizer<ConfigMap>
    {
        public Plan Finalize(ConfigMap resource, World world) => finalize(resource, world);
    }
}
