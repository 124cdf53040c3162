using System.Text;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Replica.Hosting;
using ControlPlane.Replica.Offline;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.Tests.Replica.Hosting;

/// <summary>An in-process cluster on loopback, with its data in a temporary directory.</summary>
internal sealed class HostGroup : IAsyncDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("replica-").FullName;
    private readonly List<ReplicaHost?> _hosts = [];
    private readonly List<PeerAddress> _members;
    private readonly List<PeerAddress> _initial;
    private readonly Func<ReplicaOptions, ReplicaOptions> _configure;
    private readonly List<string> _notices = [];

    private HostGroup(int count, Func<ReplicaOptions, ReplicaOptions>? configure)
    {
        _members =
            [.. Scratch.FreePorts(count).Select((port, index) => new PeerAddress($"s{index}", $"127.0.0.1:{port}"))];
        _initial = [.. _members];
        for (var index = 0; index < count; index++) _hosts.Add(null);
        _configure = configure ?? (options => options);
    }

    public ReplicaHost this[int index] => _hosts[index] ?? throw new InvalidOperationException($"s{index} is down");

    public IReadOnlyList<string> Notices
    {
        get
        {
            lock (_notices) return [.. _notices];
        }
    }

    public string DataDirectory(int index) => Path.Combine(_directory, $"s{index}");

    /// <param name="count">The number of members to start.</param>
    /// <param name="configure">Modifies their options.</param>
    /// <param name="more">The number of additional initial members, which the test starts itself.</param>
    public static async Task<HostGroup> StartAsync(
        int count, Func<ReplicaOptions, ReplicaOptions>? configure = null, int more = 0)
    {
        var group = new HostGroup(count + more, configure);
        for (var index = 0; index < count; index++) await group.StartAsync(index);
        return group;
    }

    public async Task StartAsync(int index) =>
        _hosts[index] = await ReplicaHost.OpenAsync(Options(index), CancellationToken.None);

    public ReplicaOptions Options(int index) => _configure(new ReplicaOptions
    {
        Name = $"s{index}",
        DataDirectory = DataDirectory(index),
        InitialCluster = index < _initial.Count ? _initial : [],
        IsNewCluster = true,
        Join = index < _initial.Count ? [] : _initial,
        JoinTimeout = TimeSpan.FromSeconds(2),
        PeerListen = _members[index].Address,
        Tick = TimeSpan.FromMilliseconds(25),
        // One second, twice the default. Parallel tests delay the members, and a delay of one election timeout deposes
        // the leader and makes running members appear unreachable.
        ElectionTicks = 40,
        Logger = new LineLogger(line =>
        {
            lock (_notices) _notices.Add($"s{index}: {line}");
        }),
        Fatal = exception =>
        {
            lock (_notices) _notices.Add($"s{index}: fatal: {exception}");
        },
    });

    /// <summary>Reserves a name and address for another member, which the test then adds and starts.</summary>
    public PeerAddress Reserve()
    {
        _members.Add(new PeerAddress($"s{_members.Count}", $"127.0.0.1:{Scratch.FreePorts(1)[0]}"));
        _hosts.Add(null);
        return _members[^1];
    }

    /// <summary>Changes a stopped member's address for its next start, without updating the cluster.</summary>
    public string Move(int index)
    {
        _members[index] = _members[index] with { Address = $"127.0.0.1:{Scratch.FreePorts(1)[0]}" };
        return _members[index].Address;
    }

    /// <summary>Gives a stopped member another address, as <c>setup</c> does.</summary>
    /// <param name="address">Null for a new one.</param>
    public string RequestMove(int index, string? address = null, params string[] seeds)
    {
        _members[index] = _members[index] with { Address = address ?? Move(index) };
        StoppedMember.RequestMove(
            DataDirectory(index), _members[index].Address, seeds, isRecorded: false, TimeProvider.System.GetUtcNow());
        return _members[index].Address;
    }

    /// <summary>Copies a stopped member's data, and returns the copy's directory.</summary>
    public string Copy(int index)
    {
        var copy = Directory.CreateDirectory($"{DataDirectory(index)}-copy").FullName;
        foreach (var file in Directory.GetFiles(DataDirectory(index)))
        {
            File.Copy(file, Path.Combine(copy, Path.GetFileName(file)));
        }

        return copy;
    }

    /// <summary>Deletes a stopped member's data.</summary>
    public void Wipe(int index) => Directory.Delete(DataDirectory(index), recursive: true);

    public MemberStatus Member(int index, int asSeenBy = 0) =>
        this[asSeenBy].Members.Single(member => member.Name == $"s{index}");

    /// <summary>Adds, starts and promotes a member, and returns its index.</summary>
    public async Task<int> GrowAsync(int via = 0)
    {
        var (name, address) = Reserve();
        var index = _members.Count - 1;
        Assert.IsType<MembershipOutcome.Done>(await this[via].AddLearnerAsync(name, address, CancellationToken.None));
        await StartAsync(index);
        await PromoteWhenReadyAsync(via, index);
        return index;
    }

    /// <summary>Promotes a learner, retrying while the leader reports that it is not ready.</summary>
    public async Task PromoteWhenReadyAsync(int via, int index)
    {
        var id = Member(index, via).Id;
        MembershipOutcome outcome = new MembershipOutcome.Unknown("not asked");
        await UntilAsync($"s{index} to be promoted ({outcome})", () =>
        {
            outcome = this[via].PromoteAsync(id, CancellationToken.None).GetAwaiter().GetResult();
            return outcome is not MembershipOutcome.Rejected { Problem: MembershipProblem.LearnerNotReady };
        });
        Assert.True(outcome is MembershipOutcome.Done, outcome.ToString());
    }

    /// <summary>Transfers leadership in one attempt, which must complete within the election timeout.</summary>
    public async Task<MembershipOutcome.Done> MoveLeaderAsync(int via, int target)
    {
        // A link drops messages until its backoff ends, and a candidate asks for each vote only once.
        await UntilAsync("all running members to be connected", AreAllConnected);
        var outcome = await this[via].MoveLeaderAsync(this[target].Leadership.Self, CancellationToken.None);
        Assert.True(outcome is MembershipOutcome.Done, $"{outcome}\n{Dump()}");
        return (MembershipOutcome.Done)outcome;
    }

    public async Task StopAsync(int index)
    {
        await this[index].DisposeAsync();
        _hosts[index] = null;
    }

    /// <summary>Returns the index of the leader once all running members agree on it.</summary>
    public async Task<int> LeaderAsync()
    {
        var leader = -1;
        await UntilAsync("a leader that all know", () =>
        {
            var known = _hosts.Where(host => host is not null).Select(
                host => host!.Leadership.Leader).Distinct().ToList();
            leader = known is [{ } id]
                ? _hosts.FindIndex(host => host?.Leadership is { IsReady: true } leadership && leadership.Self == id)
                : -1;
            return leader >= 0;
        });
        return leader;
    }

    public Task UntilAsync(string what, Func<bool> isReached) =>
        Eventually.UntilAsync(isReached, () => $"waited for {what}:\n{Dump()}");

    public async Task<ProposalOutcome> PutAsync(int index, string key, string value) =>
        await this[index].ProposeAsync(
            new Transaction([], [new Operation.Put(Bytes(key), Bytes(value), LeaseId.None)], []),
            CancellationToken.None);

    public async Task PutCommittedAsync(int index, string key, string value) =>
        Assert.IsType<ProposalOutcome.Committed>(await PutAsync(index, key, value));

    public static string? Value(StoreView view, string key) =>
        view.Get(Bytes(key)) is { } record ? Encoding.UTF8.GetString(record.Value.Span) : null;

    public static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    public async ValueTask DisposeAsync()
    {
        foreach (var host in _hosts)
        {
            if (host is not null) await host.DisposeAsync();
        }

        Directory.Delete(_directory, recursive: true);
    }

    private bool AreAllConnected()
    {
        var running = Enumerable.Range(0, _hosts.Count).Where(index => _hosts[index] is not null).ToList();
        return running.All(from => running.All(to => IsConnected(from, to)));
    }

    // A link logs each failure, and the connection that ends it.
    private bool IsConnected(int from, int to)
    {
        var latest = Notices.LastOrDefault(notice =>
            notice.StartsWith($"s{from}: peer ", StringComparison.Ordinal)
            && notice.Contains($" at {_members[to].Address}: ", StringComparison.Ordinal));
        return latest is null || latest.EndsWith(": connected", StringComparison.Ordinal);
    }

    private string Dump() => string.Join('\n', _hosts.Select((host, index) =>
        host is null
            ? $"s{index}: down"
            : $"s{index}: {host.Leadership}, revision {host.Latest.Revision}").Concat(Notices));
}
