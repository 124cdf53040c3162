using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.Tests.ApiServer.Hosting;

public sealed class StalenessTests
{
    private const string Maps = "/api/v1/namespaces/default/configmaps";

    private static readonly TimeSpan Timeout = 10 * StalenessMonitor.Interval;

    private readonly FollowerStore _store = new();

    [Fact]
    public async Task A_server_that_falls_behind_ends_its_watches_and_rejects_new_ones_until_it_has_caught_up()
    {
        var options = ServerFixture.Options() with { ElectionTimeout = TimeSpan.Zero };
        await using var host = await ApiServerHost.StartAsync(options, _store, default);
        await host.Ready.OrTimeoutAsync();
        using var client = new HttpClient { BaseAddress = host.Addresses[0], Timeout = TestTimeout.Value };
        client.DefaultRequestHeaders.Authorization = new("Bearer", ServerFixture.AdminToken);
        var query = $"?watch=1&resourceVersion={_store.Latest.Revision}";
        string[] paths = [Maps + query, $"/api/v1/services{query}&{CompactQuery.Parameter}=true"];
        var watches = await Task.WhenAll(paths.Select(OpenAsync));
        Assert.All(watches, watch => Assert.True(watch.IsSuccessStatusCode));

        _store.Stall();

        foreach (var watch in watches)
        {
            using (watch) await watch.Content.ReadAsByteArrayAsync().OrTimeoutAsync();
        }

        foreach (var path in paths) Assert.Equal(503, await CodeOfAsync(path));
        var (code, status) = await ServerFixture.SendAsync(client, "POST", Maps, """{"metadata":{"name":"a"}}""");
        Assert.Equal(503, code);
        Assert.Contains("does not keep up with the leader", (string?)status!["message"]);
        Assert.Equal(500, await CodeOfAsync("/readyz"));
        Assert.Equal(200, await CodeOfAsync($"{Maps}?resourceVersion=0"));

        _store.Resume();

        await Eventually.BecomesAsync(() => CodeOfAsync(paths[0]), now => now == 200);

        Task<HttpResponseMessage> OpenAsync(string path) =>
            client.GetAsync(path, HttpCompletionOption.ResponseHeadersRead);

        async Task<int> CodeOfAsync(string path)
        {
            using var response = await OpenAsync(path);
            return (int)response.StatusCode;
        }
    }

    [Theory]
    [InlineData(3, false, 11)]
    [InlineData(3, true, 41)]
    [InlineData(1, false, null)]
    public async Task A_server_that_makes_progress_gets_longer_and_a_single_one_is_never_stale(
        int memberCount, bool makesProgress, int? expectedRound)
    {
        _store.Members = [.. _store.Members.Take(memberCount)];
        _store.Stall();
        var monitor = new StalenessMonitor(_store, TimeProvider.System);
        int? staleRound = null;
        for (var round = 1; round <= 50 && staleRound is null; round++)
        {
            var put = new Operation.Put("key"u8.ToArray(), "value"u8.ToArray(), LeaseId.None);
            if (makesProgress) await _store.ProposeAsync(new Transaction([], [put], []), default);
            monitor.Check(Timeout, default);
            if (monitor.Reason is not null) staleRound = round;
        }

        Assert.Equal(expectedRound, staleRound);
    }

    [Fact]
    public void The_wait_for_a_slow_leader_does_not_count()
    {
        var members = _store.Members;
        _store.Stall();
        var monitor = new StalenessMonitor(_store, TimeProvider.System);
        _store.Members = [members[0], members[1] with { IsAwaited = true }, members[2]];
        for (var round = 0; round < 20; round++) monitor.Check(Timeout, default);
        _store.Members = members;

        for (var round = 0; round < 9; round++) monitor.Check(Timeout, default);
        Assert.Null(monitor.Reason);
        monitor.Check(Timeout, default);
        Assert.NotNull(monitor.Reason);
    }

    [Fact]
    public async Task A_server_is_current_as_soon_as_its_read_completes()
    {
        _store.Stall();
        var monitor = new StalenessMonitor(_store, TimeProvider.System);
        var stale = monitor.RequireCurrent();
        while (!stale.IsCancellationRequested) monitor.Check(Timeout, default);

        _store.Resume();

        await Eventually.UntilAsync(() => monitor.Reason is null, () => $"{monitor.Reason}");
        Assert.False(monitor.RequireCurrent().IsCancellationRequested);
    }

    [Fact]
    public void The_leader_finds_a_member_stuck_only_while_it_is_behind_and_does_not_advance()
    {
        var stuck = new StuckMembers();
        for (var round = 0; round < 5; round++) Update(100 + round, 90 + round, 50);
        Assert.Equal([false, false, true], _store.Members.Select(member => stuck.Contains(member.Id)));
        for (var round = 0; round < 5; round++) Update(110, 110, 110);
        Assert.DoesNotContain(_store.Members, member => stuck.Contains(member.Id));

        void Update(params long[] indexes) =>
            stuck.Update([.. _store.Members.Zip(indexes, (member, index) => member with { MatchIndex = index })]);
    }

    /// <summary>A follower whose linearizable reads can hang.</summary>
    private sealed class FollowerStore : IReplicatedStore
    {
        private readonly LocalStore _inner = new();
        private volatile TaskCompletionSource? _stall;

        public FollowerStore() => _inner.Leadership = _inner.Leadership with { Leader = new MemberId(2) };

        public StoreView Latest => _inner.Latest;

        public Leadership Leadership => _inner.Leadership;

        public IReadOnlyList<MemberStatus> Members { get; set; } =
        [
            .. from id in (ulong[])[1, 2, 3]
               select new MemberStatus(new MemberId(id), $"s{id}", "", MemberRole.Follower, MatchIndex: null),
        ];

        public void Stall() => _stall = new();

        public void Resume() => _stall!.SetResult();

        public async ValueTask<StoreView> ReadAsync(CancellationToken cancellationToken)
        {
            if (_stall is { } stall) await stall.Task.WaitAsync(cancellationToken);
            return Latest;
        }

        public Task<ProposalOutcome> ProposeAsync(Command command, CancellationToken cancellationToken) =>
            _inner.ProposeAsync(command, cancellationToken);

        public Task<ProposalOutcome> ProposeInTermAsync(
            Command command, long term, CancellationToken cancellationToken) =>
            _inner.ProposeInTermAsync(command, term, cancellationToken);

        public ValueTask WaitForChangeAsync(Revision after, CancellationToken cancellationToken) =>
            _inner.WaitForChangeAsync(after, cancellationToken);

        public TimeSpan? LeaseRemaining(LeaseId lease) => _inner.LeaseRemaining(lease);

        public ValueTask<Leadership> WaitForLeadershipChangeAsync(
            Leadership seen, CancellationToken cancellationToken) =>
            _inner.WaitForLeadershipChangeAsync(seen, cancellationToken);
    }
}
