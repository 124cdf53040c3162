using System.Collections.Concurrent;
using ControlPlane.Etcd.Protocol;
using ControlPlane.Nemesis.Targets;
using ControlPlane.Nemesis.Workloads;
using Grpc.Core;

namespace ControlPlane.Nemesis;

/// <summary>The operator's view of the cluster: its members, its leader and administrative operations.</summary>
internal sealed class Group : IDisposable
{
    private static readonly TimeSpan StatusTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ChangeTimeout = TimeSpan.FromSeconds(20);

    private readonly Members _members;
    private readonly Journal _journal;
    private readonly List<int> _current;
    private readonly Queue<int> _spare;

    public Group(Members members, Journal journal)
    {
        _members = members;
        _journal = journal;
        Clients = [.. Enumerable.Range(0, members.Count).Select(member => new MemberClient(members.ClientUrl(member)))];
        _current = [.. Enumerable.Range(0, members.FirstCount)];
        _spare = new(Enumerable.Range(members.FirstCount, members.Count - members.FirstCount));
    }

    /// <summary>One client per member, including spares.</summary>
    public IReadOnlyList<MemberClient> Clients { get; }

    /// <summary>The current cluster members.</summary>
    public IReadOnlyList<int> Members
    {
        get
        {
            lock (_current) return [.. _current];
        }
    }

    public long CompactedRevision { get; private set; }

    /// <summary>The timestamped event log.</summary>
    public ConcurrentQueue<string> EventLog { get; } = [];

    public void Log(string line)
    {
        var text = $"{_journal.Now / 1e6,7:0.0} s  {line}";
        EventLog.Enqueue(text);
        Console.WriteLine(text);
    }

    /// <summary>Returns the member that most members report as the leader, or null if none reports one.</summary>
    public async Task<int?> LeaderAsync()
    {
        var responses = await StatusAsync();
        var said = responses.Where(response => response.Status.Leader != 0).GroupBy(
            response => (response.Status.RaftTerm, response.Status.Leader)).MaxBy(
                response => response.Key.RaftTerm)?.Key.Leader;
        return said is null ? null : responses.Where(response => response.Status.Header.MemberId == said)
            .Select(response => (int?)response.Member).FirstOrDefault();
    }

    public async Task<IReadOnlyList<(int Member, StatusResponse Status)>> StatusAsync()
    {
        var asked = Members.Where(_members.IsRunning)
            .Select(async member => (member, Status: await Clients[member].StatusAsync(StatusTimeout))).ToList();
        var responses = await Task.WhenAll(asked);
        return [.. responses.Where(response => response.Status is not null)
            .Select(response => (response.member, response.Status!))];
    }

    public async Task MoveLeaderAsync(int target, TimeSpan timeout)
    {
        if (await LeaderAsync() is not { } leader
            || leader == target || await Clients[target].StatusAsync(StatusTimeout) is not { } status)
        {
            return;
        }

        try
        {
            await Clients[leader].Maintenance.MoveLeaderAsync(
                new MoveLeaderRequest { TargetID = status.Header.MemberId }, deadline: DateTime.UtcNow + timeout);
        }
        catch (RpcException rejected)
        {
            Log($"move-leader: {rejected.Status.StatusCode} {rejected.Status.Detail}");
        }
    }

    public async Task CompactAsync(TimeSpan timeout)
    {
        var newest = _journal.Acknowledged.IsEmpty ? 0 : _journal.Acknowledged.Last().Change.Revision;
        var revision = Math.Max(1, newest - 200);
        // Record it first, because a request without a response may still have compacted.
        CompactedRevision = Math.Max(CompactedRevision, revision);
        foreach (var member in Members.Where(_members.IsRunning).Take(1))
        {
            await Clients[member].CompactAsync(revision, timeout);
        }
    }

    /// <summary>
    /// Replaces <paramref name="member"/> with a spare: adds the spare as a learner, promotes it once it has caught up,
    /// and removes the old member.
    /// </summary>
    public async Task ReplaceAsync(int member)
    {
        if (!_spare.TryPeek(out var spare)) return;
        try
        {
            using var limit = new CancellationTokenSource(ChangeTimeout);
            var name = Layout.NameOf(spare);
            var added = await UntilAsync(client => client.MemberAddAsync(
                new MemberAddRequest
                {
                    PeerURLs = { $"http://{_members.Layout.ProxyAddress(spare)}" },
                    IsLearner = true
                }), limit.Token);
            _spare.Dequeue();
            lock (_current) _current.Add(spare);
            _members.Start(spare, Members);
            Log($"{name} was added as a learner");
            await UntilAsync(
                client => client.MemberPromoteAsync(new MemberPromoteRequest { ID = added.Member.ID }), limit.Token);
            Log($"{name} was promoted");
            if (await Clients[member].StatusAsync(StatusTimeout) is not { } status) return;
            lock (_current) _current.Remove(member);
            await UntilAsync(client => client.MemberRemoveAsync(
                new MemberRemoveRequest { ID = status.Header.MemberId }), limit.Token);
            Log($"{Layout.NameOf(member)} was removed");
            await _members.KillAsync(member);
        }
        catch (OperationCanceledException)
        {
            Log($"replacing {Layout.NameOf(member)} by {Layout.NameOf(spare)} did not "
                + $"end in {ChangeTimeout.TotalSeconds} s");
        }
    }

    public void Dispose()
    {
        foreach (var client in Clients) client.Dispose();
    }

    private async Task<T> UntilAsync<T>(Func<Cluster.ClusterClient, AsyncUnaryCall<T>> change, CancellationToken stop)
    {
        for (var attempt = 0; ; attempt++)
        {
            var asked = Members;
            try
            {
                return await change(Clients[asked[attempt % asked.Count]].Cluster).ResponseAsync.WaitAsync(
                    TimeSpan.FromSeconds(3), stop);
            }
            catch (Exception failure) when (failure is RpcException or TimeoutException)
            {
                await Task.Delay(300, stop);
            }
        }
    }
}
