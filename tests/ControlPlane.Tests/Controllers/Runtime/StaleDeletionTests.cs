using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Tests.Agent.Runtimes;
using ControlPlane.Tests.Controllers.PersistentVolumes;

namespace ControlPlane.Tests.Controllers.Runtime;

/// <summary>
/// A controller's cache shows an object as terminating, while it has already been removed and created again. The
/// deletion of a second object shows when the controller has acted on that cache.
/// </summary>
public sealed class StaleDeletionTests : IAsyncDisposable
{
    private readonly StorageCluster _cluster = new();
    private readonly TaskCompletionSource _recreated = new();

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task The_content_of_a_recreated_namespace_is_kept()
    {
        await DeleteWithStaleCacheAsync("ns/team", "ns/other", id => _cluster.Create(id, ""));
        var key = StorageCluster.KeyOf("ns/team");
        var finalized = _cluster.Find("ns/team")!;
        finalized["spec"] = new JsonObject();
        await _cluster.Api.UpdateAsync(key, "finalize", JsonBytes.Of(finalized), WriteQuery.Default, Stop);
        _cluster.Create("ns/team", "");
        var secret = _cluster.Api.Create(Secret.Resource, RuntimeNode.Parse("metadata: {name: s, namespace: team}"));
        await AssertKeptAsync(secret, "ns/other");
    }

    [Fact]
    public async Task The_objects_of_a_recreated_definition_are_kept()
    {
        await DeleteWithStaleCacheAsync("crd/sites.a.test", "crd/sites.b.test", Define);
        _cluster.Patch("crd/sites.a.test", "metadata: {finalizers: null}");
        var kind = CustomDefinition.Read(Define("crd/sites.a.test"))!.Stored!;
        var site = _cluster.Api.Create(kind, RuntimeNode.Parse("metadata: {name: s}"));
        await AssertKeptAsync(site, "crd/sites.b.test");

        ResourceObject Define(string id) => _cluster.Create(id, $"spec: {{group: {id["crd/sites.".Length..]}, "
            + "scope: Cluster, names: {plural: sites, kind: Site}, versions: [{name: v1, served: true, storage: true, "
            + "schema: {openAPIV3Schema: {type: object}}}]}");
    }

    // Watches deliver the two deletion timestamps only after the recreation, and never the removal.
    private async Task DeleteWithStaleCacheAsync(string id, string other, Func<string, ResourceObject> create)
    {
        var kind = create(id).Resource;
        create(other);
        var never = new TaskCompletionSource().Task;
        var isWatching = false;
        _cluster.Api.DelayOfChange = change =>
        {
            if (change.Object?.Resource != kind) return Task.CompletedTask;
            isWatching = true;
            if (change.Type == WatchEventType.Deleted) return never;
            var isTerminating = change.Object.ToDocument().Metadata().Has("deletionTimestamp");
            return isTerminating ? _recreated.Task : Task.CompletedTask;
        };
        var touchCount = 0;
        await _cluster.UntilAsync(other, _ =>
        {
            _cluster.Patch(other, $"metadata: {{annotations: {{a: x{touchCount++}}}}}");
            return isWatching;
        });
        _cluster.Delete(id);
        _cluster.Delete(other);
    }

    private async Task AssertKeptAsync(ResourceObject content, string other)
    {
        _recreated.SetResult();
        await _cluster.UntilAsync(other, found => found is null);
        Assert.NotNull(_cluster.Api.Find(content.Key));
    }
}
