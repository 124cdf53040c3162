using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Watches;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;
using ControlPlane.Tests.InMemory;
using CsCheck;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.ApiServer.Watches;

public sealed class WatchCursorTests
{
    private static readonly Selection Everything = Selection.Parse(ConfigMap.Resource, null, null, null);

    [Fact]
    public async Task A_lapped_cursor_falls_back_to_the_stores_history()
    {
        // More than the feed's ring holds.
        const int Changes = 6000;
        var store = new LocalStore();
        await using var feeds = new WatchFeeds(store, new StoredValueValidator(NullLogger.Instance));
        using var cursor = feeds.Open(Everything, 0);
        for (var i = 1; i <= Changes; i++) await PutAsync(store, ConfigMap.Resource, $"m{i}");
        await ProcessedAsync(feeds, Changes);
        Assert.Equal(
            Enumerable.Range(1, Changes).Select(i => $"m{i}"), ReadAll(cursor).Select(change => change.Change.Name));
    }

    [Fact]
    public async Task The_forms_of_a_change_are_shared_until_every_cursor_has_read_it()
    {
        var store = new LocalStore();
        await using var feeds = new WatchFeeds(store, new StoredValueValidator(NullLogger.Instance));
        using var quick = feeds.Open(Everything, 0);
        using var slow = feeds.Open(Everything, 0);
        await ChangeAsync(1);
        var first = ReadAll(quick)[0];
        var made = first.Object;

        await ChangeAsync(2);
        Assert.Same(made, ReadAll(slow)[0].Object);

        await ChangeAsync(3);
        Assert.NotSame(made, first.Object);
        Assert.Equal(made.Json.ToArray(), first.Object.Json.ToArray());

        async Task ChangeAsync(int revision)
        {
            await PutAsync(store, ConfigMap.Resource, $"m{revision}");
            await ProcessedAsync(feeds, revision);
        }
    }

    [Fact]
    public async Task Watchers_that_ask_for_an_object_in_the_same_moment_get_the_same_one()
    {
        const int Changes = 2000;
        var store = new LocalStore();
        await using var feeds = new WatchFeeds(store, new StoredValueValidator(NullLogger.Instance));
        using var cursor = feeds.Open(Everything, 0);
        for (var i = 1; i <= Changes; i++) await PutAsync(store, ConfigMap.Resource, $"m{i}");
        await ProcessedAsync(feeds, Changes);
        var changes = ReadAll(cursor);
        using var together = new Barrier(2);

        var seen = await Task.WhenAll(WatchAsync(), WatchAsync());

        Assert.Equal(Changes, seen[0].Zip(seen[1]).Count(pair => ReferenceEquals(pair.First, pair.Second)));

        Task<List<ResourceObject>> WatchAsync() => Task.Factory.StartNew(
            () => changes.ConvertAll(change =>
            {
                together.SignalAndWait();
                return change.Object;
            }),
            CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    [Fact]
    public async Task A_cursor_at_a_compacted_revision_expires()
    {
        var store = new LocalStore();
        for (var i = 1; i <= 10; i++) await PutAsync(store, ConfigMap.Resource, $"m{i}");
        await store.ProposeAsync(new Compact(new Revision(8)), CancellationToken.None);
        await using var feeds = new WatchFeeds(store, new StoredValueValidator(NullLogger.Instance));
        using var cursor = feeds.Open(Everything, 2);
        var rejection = Assert.Throws<ApiException>(() => ReadAll(cursor));
        Assert.Equal("Expired", rejection.Status.Reason);
        Assert.Equal("too old resource version: 2 (8)", rejection.Message);
    }

    [Fact]
    public async Task A_feed_keeps_compacted_changes_only_until_its_cursors_have_read_them()
    {
        var store = new LocalStore();
        await using var feeds = new WatchFeeds(store, new StoredValueValidator(NullLogger.Instance));
        using var idle = feeds.Open(Selection.Parse(ConfigMap.Resource, null, "app=other", null), 0);
        using var slow = feeds.Open(Everything, 0);
        Assert.Empty(ReadAll(idle));
        for (var i = 1; i <= 10; i++) await PutAsync(store, ConfigMap.Resource, $"m{i}");
        await ProcessedAsync(feeds, 10);

        await CompactAsync(7, nextRevision: 11);
        Assert.Equal(10, ReadAll(slow).Count);
        await idle.WaitAsync().AsTask().OrTimeoutAsync();
        Assert.Empty(ReadAll(idle));
        Assert.Empty(ReadAll(idle));

        await CompactAsync(8, nextRevision: 12);
        using var late = feeds.Open(Everything, 7);
        Assert.True(late.NeedsHistory);
        using var recent = feeds.Open(Everything, 8);
        Assert.False(recent.NeedsHistory);
        Assert.Equal(["m9", "m10"], ReadAll(recent).Select(change => change.Change.Name));
        Assert.Empty(ReadAll(idle));

        // The feeds notice a compaction with the next change of any kind.
        async Task CompactAsync(long revision, int nextRevision)
        {
            await store.ProposeAsync(new Compact(new Revision(revision)), CancellationToken.None);
            await PutAsync(store, Secret.Resource, $"s{nextRevision}");
            await ProcessedAsync(feeds, nextRevision);
        }
    }

    [Fact]
    public async Task A_CRD_change_that_a_snapshot_skipped_applies_to_later_watches()
    {
        var state = new StoreState();
        var store = new LocalStore(state);
        await using var feeds = new WatchFeeds(store, new StoredValueValidator(NullLogger.Instance));
        var before = Sites("Cluster");
        var after = Sites("Namespaced");
        using var old = feeds.Open(Selection.Parse(before, null, null, null), 0);
        // The feeds see none of these revisions.
        for (var i = 1; i <= 3; i++) await PutAsync(new LocalStore(state), ConfigMap.Resource, $"m{i}");
        await store.ProposeAsync(new Compact(new Revision(3)), CancellationToken.None);
        await ProcessedAsync(feeds, 3);
        Assert.Equal("Expired", Assert.Throws<ApiException>(() => ReadAll(old)).Status.Reason);

        using var cursor = feeds.Open(Selection.Parse(after, "a", null, null), 3);
        await PutAsync(store, after, "site");
        await ProcessedAsync(feeds, 4);
        Assert.Equal("site", Assert.Single(ReadAll(cursor)).Change.Name);

        static ResourceDescriptor Sites(string scope) => CustomDefinition.Read(
            new TestApi().Create(CustomResourceDefinition.Resource, JsonNode.Parse($$"""
                {"metadata":{"name":"sites.example.test"},"spec":{"group":"example.test","scope":"{{scope}}",
                "names":{"plural":"sites","kind":"Site"},"versions":[
                {"name":"v1","served":true,"storage":true,"schema":{"openAPIV3Schema":{"type":"object"} } }] } }
                """)!.AsObject()))!.Stored;
    }

    [Fact]
    public async Task A_cursor_that_reads_history_gives_up_its_thread_between_batches()
    {
        var store = new LocalStore();
        for (var i = 1; i <= 5; i++) await PutAsync(store, Secret.Resource, $"s{i}");
        await using var feeds = new WatchFeeds(store, new StoredValueValidator(NullLogger.Instance));
        using var cursor = feeds.Open(Everything, 0);
        cursor.Read([], 2);
        // On this scheduler, nothing that the call queues can run before the assertion.
        await new TaskFactory(new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler).StartNew(
            () =>
            {
                var waiting = cursor.WaitAsync().AsTask();
                Assert.False(waiting.IsCompleted);
                return waiting;
            },
            CancellationToken.None).Unwrap();
    }

    [Fact]
    public async Task Changes_of_other_kinds_move_the_place_to_resume_from()
    {
        var store = new LocalStore();
        await using var feeds = new WatchFeeds(store, new StoredValueValidator(NullLogger.Instance));
        using var cursor = feeds.Open(Everything, 0);
        for (var i = 1; i <= 5; i++) await PutAsync(store, Secret.Resource, $"s{i}");
        await ProcessedAsync(feeds, 5);
        Assert.Empty(ReadAll(cursor));
        Assert.Equal(5, cursor.Revision);
    }

    [Fact]
    public async Task From_any_revision_and_by_any_step_a_cursor_matches_the_history()
    {
        var store = new LocalStore();
        await using var feeds = new WatchFeeds(store, new StoredValueValidator(NullLogger.Instance));
        using var early = feeds.Open(Everything, 0);
        var expected = new List<(long Revision, string Name)>();
        for (var i = 1; i <= 200; i++)
        {
            var resource = i % 3 == 0 ? Secret.Resource : ConfigMap.Resource;
            await PutAsync(store, resource, $"m{i % 7}");
            if (resource == ConfigMap.Resource) expected.Add((i, $"m{i % 7}"));
        }

        await ProcessedAsync(feeds, 200);
        Gen.Select(Gen.Int[0, 200], Gen.Int[1, 50]).ForAll((after, step) =>
        {
            using var cursor = feeds.Open(Everything, after);
            var seen = ReadAll(cursor, step).Select(change => (change.Revision, change.Change.Name));
            Assert.Equal(expected.Where(change => change.Revision > after), seen);
            Assert.Equal(200, cursor.Revision);
        }, cases: 200);
    }

    private static List<SelectedChange> ReadAll(WatchCursor cursor, int step = 256)
    {
        var all = new List<SelectedChange>();
        var some = new List<SelectedChange>();
        long before;
        do
        {
            before = cursor.Revision;
            some.Clear();
            cursor.Read(some, step);
            all.AddRange(some);
        }
        while (cursor.Revision > before);
        return all;
    }

    private static async Task PutAsync(LocalStore store, ResourceDescriptor resource, string name)
    {
        var json = $"{{\"apiVersion\":\"v1\",\"kind\":\"{resource.Kind.Kind}\",\"metadata\":{{\"name\":\"{name}\",\"namespace\":\"a\"}}}}";
        var put = new Operation.Put(ObjectKeys.Of(resource, "a", name), Encoding.UTF8.GetBytes(json), LeaseId.None);
        await store.ProposeAsync(new Transaction([], [put], []), CancellationToken.None);
    }

    private static Task ProcessedAsync(WatchFeeds feeds, long revision) =>
        Eventually.UntilAsync(() => feeds.Processed >= revision, () => $"processed {feeds.Processed} of {revision}");
}
