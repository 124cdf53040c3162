using System.Text;
using ControlPlane.Etcd.Client;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.Watches;
using Grpc.Core;

namespace ControlPlane.Tests.Etcd.Client;

/// <summary>Tests reads, writes and watches against a faulty etcd.</summary>
public sealed class EtcdStoreTests
{
    [Fact]
    public async Task An_interrupted_watch_resumes_without_gaps_or_duplicates()
    {
        await using var etcd = await FakeEtcd.StartAsync();
        await using var store = await OpenAsync(etcd);
        await PutAsync(store, "a", "1");
        var before = store.Latest.Revision;

        etcd.CutWatches();
        await etcd.WriteAsync("a", "2");
        await etcd.WriteAsync("b", "1");
        etcd.AllowWatches();

        await ReachAsync(store, etcd);
        var read = Assert.IsType<ChangesOutcome.Read>(store.Latest.ReadChanges(before, int.MaxValue));
        Assert.Equal(
            ["a=2", "b=1"], read.Changes.Select(change => $"{Text(change.Key)}={Text(change.Current!.Value)}"));
    }

    [Fact]
    public async Task Watchers_get_a_compaction_error_when_etcd_was_compacted_past_the_watch()
    {
        await using var etcd = await FakeEtcd.StartAsync();
        await using var store = await OpenAsync(etcd);
        await PutAsync(store, "a", "1");
        var before = store.Latest.Revision;

        etcd.CutWatches();
        for (var value = 2; value < 6; value++) await etcd.WriteAsync("a", $"{value}");
        await etcd.CompactAsync(etcd.View.Revision);
        etcd.AllowWatches();

        await ReachAsync(store, etcd);
        Assert.Equal("5", Text(store.Latest.Get("a"u8)!.Value));
        Assert.IsType<ChangesOutcome.Compacted>(store.Latest.ReadChanges(before, int.MaxValue));
    }

    [Fact]
    public async Task A_lost_event_is_detected_at_the_next_change_of_its_key_and_reloads_the_mirror()
    {
        await using var etcd = await FakeEtcd.StartAsync();
        var notices = new List<string>();
        await using var store = await OpenAsync(etcd, notices);
        await PutAsync(store, "a", "1");

        etcd.LoseNextEvent();
        await etcd.WriteAsync("a", "2");
        await etcd.WriteAsync("a", "3");

        await ReachAsync(store, etcd);
        Assert.Equal("3", Text(store.Latest.Get("a"u8)!.Value));
        Assert.Equal(3, store.Latest.Get("a"u8)!.Version);
        lock (notices) Assert.Contains(notices, notice => notice.StartsWith("reloading all keys from etcd"));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(20)]
    public async Task A_restore_that_keeps_the_cluster_ID_is_fatal_even_after_its_revision_has_caught_up(int writeCount)
    {
        await using var etcd = await FakeEtcd.StartAsync();
        var fatal = new TaskCompletionSource<Exception>(TaskCreationOptions.RunContinuationsAsynchronously);
        var options = new EtcdStoreOptions { Endpoints = [etcd.Url], Fatal = failure => fatal.TrySetResult(failure) };
        await using var store = await EtcdStore.OpenAsync(options, CancellationToken.None);
        await PutAsync(store, "a", "1");

        etcd.CutWatches();
        etcd.Restore();
        for (var count = 0; count < writeCount; count++) await etcd.WriteElsewhereAsync();
        etcd.AllowWatches();

        using var timeout = TestTimeout.CreateSource();
        Assert.Contains("restart every server", (await fatal.Task.WaitAsync(timeout.Token)).Message);
    }

    [Fact]
    public async Task A_write_without_a_response_is_unknown_and_may_appear_later()
    {
        await using var etcd = await FakeEtcd.StartAsync();
        await using var store = await OpenAsync(etcd);
        etcd.FailNextWrite(new Status(StatusCode.Unavailable, "etcdserver: request timed out"), isExecuted: true);
        Assert.IsType<ProposalOutcome.Unknown>(await ProposeAsync(store, "a", "1"));
        Assert.Equal("1", Text((await store.ReadAsync(CancellationToken.None)).Get("a"u8)!.Value));
    }

    [Fact]
    public async Task A_full_etcd_leaves_a_write_unknown_because_it_may_have_been_the_one_that_filled_it()
    {
        await using var etcd = await FakeEtcd.StartAsync();
        await using var store = await OpenAsync(etcd);
        etcd.FailNextWrite(
            new Status(StatusCode.ResourceExhausted, "etcdserver: mvcc: database space exceeded"), isExecuted: true);
        var unknown = Assert.IsType<ProposalOutcome.Unknown>(await ProposeAsync(store, "a", "1"));
        Assert.Contains("quota-backend-bytes", unknown.Reason);
    }

    [Fact]
    public async Task A_write_that_was_not_executed_can_be_retried()
    {
        await using var etcd = await FakeEtcd.StartAsync();
        await using var store = await OpenAsync(etcd);
        etcd.FailNextWrite(new Status(StatusCode.Unavailable, "etcdserver: no leader"), isExecuted: false);
        Assert.IsType<ProposalOutcome.NotLeader>(await ProposeAsync(store, "a", "1"));
        await PutAsync(store, "a", "1");
    }

    [Fact]
    public async Task A_failed_connect_has_a_definite_outcome_and_fails_over()
    {
        await using var etcd = await FakeEtcd.StartAsync();
        await using var store = await EtcdStore.OpenAsync(
            new EtcdStoreOptions { Endpoints = [new($"http://127.0.0.1:{Scratch.FreePorts(1)[0]}"), etcd.Url] },
            CancellationToken.None);
        await PutAsync(store, "a", "1");
        Assert.Equal("1", Text((await store.ReadAsync(CancellationToken.None)).Get("a"u8)!.Value));
    }

    [Fact]
    public async Task Reads_wait_for_writes_of_others_under_the_prefix()
    {
        await using var etcd = await FakeEtcd.StartAsync();
        await using var store = await OpenAsync(etcd);
        await etcd.WriteAsync("a", "1");
        Assert.Equal("1", Text((await store.ReadAsync(CancellationToken.None)).Get("a"u8)!.Value));
    }

    [Theory]
    [InlineData("3.5.9", 0)]
    [InlineData("3.4.23", 1)]
    public async Task Foreign_revisions_are_reached_by_a_progress_request_or_else_by_a_marker_write(
        string version, int writes)
    {
        await using var etcd = await FakeEtcd.StartAsync(version);
        await using var store = await OpenAsync(etcd);
        await etcd.WriteAsync("a", "1");
        await ReachAsync(store, etcd);
        await etcd.WriteElsewhereAsync();
        var read = await store.ReadAsync(CancellationToken.None);
        Assert.True(read.Revision.Value >= 2);
        Assert.Equal(writes, etcd.WriteCount);
    }

    private static Task<EtcdStore> OpenAsync(FakeEtcd etcd, List<string>? notices = null) => EtcdStore.OpenAsync(
        new EtcdStoreOptions
        {
            Endpoints = [etcd.Url],
            Logger = new LineLogger(line =>
            {
                if (notices is null) return;
                lock (notices) notices.Add(line);
            }),
        },
        CancellationToken.None);

    private static async Task PutAsync(EtcdStore store, string key, string value) =>
        Assert.IsType<ProposalOutcome.Committed>(await ProposeAsync(store, key, value));

    private static Task<ProposalOutcome> ProposeAsync(EtcdStore store, string key, string value) =>
        store.ProposeAsync(
            new Transaction(
                [], [new Operation.Put(Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(value), LeaseId.None)], []),
            CancellationToken.None);

    private static async Task ReachAsync(EtcdStore store, FakeEtcd etcd)
    {
        using var timeout = TestTimeout.CreateSource();
        await store.WaitForChangeAsync(new Revision(etcd.View.Revision.Value - 1), timeout.Token);
    }

    private static string Text(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);
}
