using System.Text;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Patches;
using ControlPlane.Harness;

namespace ControlPlane.Tests.ApiServer.Clients;

public sealed class InProcessClientTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Fact]
    public async Task A_watcher_shares_one_object_with_all_others_and_resumes_from_a_list()
    {
        var @namespace = await server.NewNamespaceAsync();
        await server.CreateConfigMapAsync(@namespace, "a");
        var query = new ListQuery(@namespace);
        var list = await server.Host.Client.ListAsync(ConfigMap.Resource, query, CancellationToken.None);
        Assert.Equal("a", Assert.Single(list.Items).Name);
        using var stop = TestTimeout.CreateSource();
        await using var first = server.Host.Client.WatchAsync(ConfigMap.Resource, query, list.Revision, stop.Token)
            .GetAsyncEnumerator(stop.Token);
        await using var second = server.Host.Client.WatchAsync(ConfigMap.Resource, query, list.Revision, stop.Token)
            .GetAsyncEnumerator(stop.Token);
        // The first change can arrive before the watcher has a position in the shared feed, and is then read from the
        // store's history instead.
        foreach (var name in (string[])["found", "b"])
        {
            var waiting = (first.MoveNextAsync().AsTask(), second.MoveNextAsync().AsTask());
            await server.CreateConfigMapAsync(@namespace, name);
            Assert.True(await waiting.Item1 && await waiting.Item2);
        }

        Assert.Equal(WatchEventType.Added, first.Current.Type);
        Assert.Equal("b", first.Current.Object!.Name);
        Assert.Same(first.Current.Object, second.Current.Object);
    }

    [Fact]
    public async Task An_idle_watch_sends_a_bookmark_on_request()
    {
        var @namespace = await server.NewNamespaceAsync();
        var client = server.Host.Client;
        var query = new ListQuery(@namespace);
        var list = await client.ListAsync(Secret.Resource, query, CancellationToken.None);
        using var stop = TestTimeout.CreateSource();
        await using var events = client.WatchAsync(Secret.Resource, query, list.Revision, stop.Token)
            .GetAsyncEnumerator(stop.Token);
        var next = events.MoveNextAsync().AsTask();
        await server.CreateConfigMapAsync(@namespace, "other");
        var version = (await client.GetAsync(new(ConfigMap.Resource, @namespace, "other"), stop.Token)).ResourceVersion;

        await Eventually.UntilAsync(() =>
        {
            if (next.IsCompleted)
            {
                if (events.Current.Revision >= version) return true;
                next = events.MoveNextAsync().AsTask();
            }

            Assert.True(client.AskForBookmark(Secret.Resource));
            return false;
        }, () => $"no event at revision {version}");

        Assert.Equal(WatchEventType.Bookmark, events.Current.Type);
    }

    [Fact]
    public async Task Writes_behave_as_over_http()
    {
        var @namespace = await server.NewNamespaceAsync();
        var client = server.Host.Client;
        var created = await client.CreateAsync(ConfigMap.Resource, @namespace,
            Utf8("""{"metadata":{"name":"a"},"data":{"x":"1"}}"""), WriteQuery.Default, CancellationToken.None);
        Assert.Equal("a", created.Name);
        Assert.NotEmpty(created.Uid);
        var patched = await client.PatchAsync(created.Key, null, PatchKind.Merge, Utf8("""{"data":{"y":"2"}}"""),
            WriteQuery.Default, CancellationToken.None);
        Assert.True(patched.ResourceVersion > created.ResourceVersion);
        var stale = await Assert.ThrowsAsync<ApiException>(() => client.UpdateAsync(
            created.Key, null, created.Json, WriteQuery.Default, CancellationToken.None));
        Assert.True(stale.IsConflict);
        await client.DeleteAsync(created.Key, DeleteQuery.Default, CancellationToken.None);
        var gone = await Assert.ThrowsAsync<ApiException>(() => client.GetAsync(created.Key, CancellationToken.None));
        Assert.True(gone.IsNotFound);
    }

    private static byte[] Utf8(string text) => Encoding.UTF8.GetBytes(text);
}
