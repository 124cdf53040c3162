using System.Text;
using ControlPlane.Etcd.Client;
using ControlPlane.Etcd.Protocol;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;
using Google.Protobuf;
using Grpc.Net.Client;

namespace ControlPlane.Tests.Etcd.Client;

/// <summary>Tests leader election, leases and batches on a real etcd, in real time.</summary>
public sealed class RealEtcdTests : IAsyncLifetime
{
    private readonly Scratch _scratch = new();
    private EtcdServer? _etcd;

    public async ValueTask InitializeAsync()
    {
        if (EtcdServer.Binary is null) Assert.Skip("etcd is not on the PATH");
        _etcd = await EtcdServer.StartAsync(_scratch["etcd"]);
    }

    public async ValueTask DisposeAsync()
    {
        if (_etcd is not null) await _etcd.DisposeAsync();
        _scratch.Dispose();
    }

    [Fact]
    public async Task One_of_two_servers_leads_and_when_it_stops_the_other_leads_a_later_term()
    {
        var first = await OpenAsync("s1");
        await using var second = await OpenAsync("s2");
        var one = await LeadershipAsync(first, leadership => leadership.Leader is not null);
        await LeadershipAsync(second, leadership => leadership.Leader == one.Leader);
        await MembersAsync(second, 2);
        if (!one.IsLeader)
        {
            await first.DisposeAsync();
            return;
        }

        Assert.True(one.IsReady);
        await first.DisposeAsync();
        var two = await LeadershipAsync(second, leadership => leadership.IsLeader);
        Assert.True(two.Term > one.Term);
        Assert.Equal(["s2"], second.Members.Select(member => member.Name));
        Assert.Equal(VersionLevel.Current, second.Members[0].VersionLevel);
    }

    [Fact]
    public async Task Etcd_rejects_the_writes_of_an_ended_term()
    {
        var put = new Transaction([], [new Operation.Put("k"u8.ToArray(), default, LeaseId.None)], []);
        await using var first = await OpenAsync("s1");
        var ended = (await LeadershipAsync(first, leadership => leadership.IsLeader)).Term;
        await first.DisposeAsync();
        await using var store = await OpenAsync("s1");
        var term = (await LeadershipAsync(store, leadership => leadership.IsLeader)).Term;
        foreach (var command in (Command[])[put, new Batch([put, put])])
        {
            Assert.IsType<ProposalOutcome.Fenced>(
                await store.ProposeInTermAsync(command, ended, CancellationToken.None));
            Assert.IsType<ProposalOutcome.Committed>(
                await store.ProposeInTermAsync(command, term, CancellationToken.None));
        }

        Assert.Equal(3, store.Latest.Get("k"u8)!.Version);
    }

    [Fact]
    public async Task A_leader_steps_down_while_etcd_is_unresponsive_and_leads_again_afterward()
    {
        await using var store = await OpenAsync("s1");
        var before = await LeadershipAsync(store, leadership => leadership.IsLeader);
        _etcd!.Pause();
        await LeadershipAsync(store, leadership => !leadership.IsLeader);
        Assert.False(store.Leadership.IsLeader);
        _etcd.Resume();
        var after = await LeadershipAsync(store, leadership => leadership.IsLeader);
        Assert.True(after.Term > before.Term);
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task The_watch_resumes_after_an_etcd_restart_and_logs_it_once()
    {
        var notices = new List<string>();
        await using var store = await OpenAsync(null, notice: line =>
        {
            lock (notices) notices.Add(line);
        });
        await store.ProposeAsync(
            new Transaction([], [new Operation.Put("k"u8.ToArray(), default, LeaseId.None)], []),
            CancellationToken.None);
        await _etcd!.KillAsync();
        await _etcd.StartAsync();
        await store.ProposeAsync(
            new Transaction([], [new Operation.Put("k"u8.ToArray(), default, LeaseId.None)], []),
            CancellationToken.None);
        Assert.Equal(2, (await store.ReadAsync(CancellationToken.None)).Get("k"u8)!.Version);
        lock (notices) Assert.Single(notices, notice => notice == "resumed watching etcd");
    }

    [Fact]
    public async Task A_lease_of_another_client_is_tracked_with_its_ttl_and_removed_when_it_expires()
    {
        await using var store = await OpenAsync(null);
        using var other = new EtcdConnection(new Uri(_etcd!.Url), null);
        var layout = new KeyLayout("/controlplane/");
        await other.Leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 77, TTL = 600 });
        await other.Keys.PutAsync(
            new PutRequest { Key = layout.ToEtcdKey("k"u8), Value = ByteString.CopyFromUtf8("v"), Lease = 77 });

        await UntilAsync(store, view => view.GetLease(new LeaseId(77))?.TimeToLiveSeconds == 600);
        Assert.InRange(store.LeaseRemaining(new LeaseId(77))!.Value.TotalSeconds, 500, 601);
        await other.Leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = 77 });
        await UntilAsync(store, view => view.Get("k"u8) is null);
    }

    [Fact]
    public async Task An_unrenewed_lease_expires_locally_after_it_expires_in_etcd()
    {
        await using var store = await OpenAsync(null);
        var lease = new LeaseId(5);
        await store.ProposeAsync(new GrantLease(lease, 2), CancellationToken.None);
        Assert.NotNull(store.LeaseRemaining(lease));
        await store.ProposeAsync(
            new Transaction([], [new Operation.Put("k"u8.ToArray(), default, lease)], []), CancellationToken.None);
        await UntilAsync(store, view => view.Get("k"u8) is null);
        await UntilAsync(store, view => view.GetLease(lease) is null);
        Assert.Null(store.LeaseRemaining(lease));
    }

    [Fact]
    public async Task A_batch_of_independent_writes_returns_one_result_each_in_order()
    {
        await using var store = await OpenAsync(null);
        var transactions = Enumerable.Range(0, 200)
            .Select(
                number => Transaction.PutIf(
                    Encoding.UTF8.GetBytes($"k{number}"), number % 10 == 9 ? new Revision(1) : Revision.Zero, default));
        var committed = Assert.IsType<ProposalOutcome.Committed>(
            await store.ProposeAsync(new Batch([.. transactions]), CancellationToken.None));
        var results = Assert.IsType<BatchResult>(committed.Result).Transactions.Cast<TransactionResult>().ToList();
        Assert.Equal(
            Enumerable.Range(0, 200).Select(number => number % 10 != 9), results.Select(result => result.Succeeded));
        Assert.Equal(180, store.Latest.KeyCount);
    }

    [Fact]
    public async Task Compaction_by_the_leader_reaches_every_server()
    {
        await using var store = await OpenAsync("s1", history: TimeSpan.FromMilliseconds(400));
        await using var other = await OpenAsync("s2", history: TimeSpan.FromMilliseconds(400));
        await LeadershipAsync(store, leadership => leadership.Leader is not null);
        for (var number = 0; number < 3; number++)
        {
            await store.ProposeAsync(
                new Transaction([], [new Operation.Put("k"u8.ToArray(), default, LeaseId.None)], []),
                CancellationToken.None);
        }

        var floor = store.Latest.Revision;
        await UntilAsync(store, view => view.CompactionFloor >= floor);
        await UntilAsync(other, view => view.CompactionFloor >= floor);
    }

    [Theory]
    [InlineData("/a/", false)]
    [InlineData("/z/", false)]
    [InlineData("/z/", true)]
    public async Task An_etcd_with_other_keys_is_compacted_only_on_request(string otherPrefix, bool isRequested)
    {
        var options = new EtcdStoreOptions { Endpoints = [new Uri(_etcd!.Url)], HistoryDuration = null };
        var put = new Transaction([], [new Operation.Put("k"u8.ToArray(), default, LeaseId.None)], []);
        await using var other =
            await EtcdStore.OpenAsync(options with { Prefix = otherPrefix }, CancellationToken.None);
        await other.ProposeAsync(put, CancellationToken.None);
        var earlier = other.Latest.Revision;

        var history = TimeSpan.FromMilliseconds(400);
        await using var store = await EtcdStore.OpenAsync(
            options with { Name = "s1", HistoryDuration = history, CompactsSharedEtcd = isRequested },
            CancellationToken.None);
        await store.ProposeAsync(put, CancellationToken.None);
        await UntilAsync(store, view => view.CompactionFloor > earlier);

        using var channel = GrpcChannel.ForAddress(_etcd.Url);
        var request = new RangeRequest { Key = ByteString.CopyFromUtf8("k"), Revision = earlier.Value };
        var failure = await Xunit.Record.ExceptionAsync(() =>
            new KV.KVClient(channel).RangeAsync(request, cancellationToken: CancellationToken.None).ResponseAsync);
        Assert.Equal(isRequested, failure?.Message.Contains("compacted") ?? false);
    }

    private Task<EtcdStore> OpenAsync(
        string? name, TimeSpan? history = null, Action<string>? notice = null) => EtcdStore.OpenAsync(
        new EtcdStoreOptions
        {
            Endpoints = [new Uri(_etcd!.Url)],
            Name = name,
            SessionTimeToLive = TimeSpan.FromSeconds(2),
            HistoryDuration = history,
            Logger = new LineLogger(notice ?? (static _ => { })),
        },
        CancellationToken.None);

    private static async Task<Leadership> LeadershipAsync(EtcdStore store, Func<Leadership, bool> isWanted)
    {
        using var timeout = TestTimeout.CreateSource();
        var leadership = store.Leadership;
        while (!isWanted(leadership)) leadership = await store.WaitForLeadershipChangeAsync(leadership, timeout.Token);
        return leadership;
    }

    private static async Task MembersAsync(EtcdStore store, int count)
    {
        using var timeout = TestTimeout.CreateSource();
        while (store.Members.Count != count) await store.WaitForChangeAsync(store.Latest.Revision, timeout.Token);
    }

    private static async Task UntilAsync(EtcdStore store, Func<StoreView, bool> isReached)
    {
        using var timeout = TestTimeout.CreateSource();
        // Leases change without a revision, so poll. The round trip to etcd is delay enough.
        while (!isReached(store.Latest)) await store.ReadAsync(timeout.Token);
    }
}
