using System.Diagnostics;
using ControlPlane.Etcd.Protocol;
using ControlPlane.Harness;
using Grpc.Core;

namespace ControlPlane.Benchmarks.Served;

/// <summary>A cluster of real server processes, accessed through the etcd API.</summary>
internal sealed class ServedGroup : IAsyncDisposable
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    private readonly ServedStore _store;
    private readonly ServedLayout _layout;
    private readonly BinaryProcess?[] _members;

    private ServedGroup(ServedStore store, ServedLayout layout)
    {
        _store = store;
        _layout = layout;
        _members = new BinaryProcess?[layout.MemberCount];
        Clients =
            [.. Enumerable.Range(0, layout.MemberCount).Select(member => new ServedClient(layout.ClientUrl(member)))];
    }

    /// <summary>One client per member, each with its own connections.</summary>
    public IReadOnlyList<ServedClient> Clients { get; }

    public static async Task<ServedGroup> StartAsync(ServedStore store, int memberCount, Scratch scratch)
    {
        var group = new ServedGroup(store, ServedLayout.Create(scratch, memberCount));
        await store.Prepare(group._layout);
        for (var member = 0; member < memberCount; member++) group.Start(member);
        await group.LeaderAsync();
        return group;
    }

    public void Start(int member) => _members[member] =
        BinaryProcess.Start(_store.Program, _layout.Scratch.DirectoryPath, null, _store.Arguments(_layout, member));

    public BinaryProcess Member(int member) =>
        _members[member] ?? throw new InvalidOperationException($"member {member} does not run");

    public Uri Address(int member) => new(_layout.ClientUrl(member));

    /// <summary>Waits until every running member serves a linearizable read and one is the leader.</summary>
    public async Task<int> LeaderAsync()
    {
        var clock = Stopwatch.StartNew();
        while (clock.Elapsed < WaitTimeout)
        {
            try
            {
                var leader = -1;
                for (var member = 0; member < _members.Length; member++)
                {
                    if (_members[member] is null) continue;
                    await Clients[member].Keys.RangeAsync(
                        ServedClient.KeyOf("/none"), deadline: DateTime.UtcNow.AddSeconds(2));
                    var status = await Clients[member].Maintenance.StatusAsync(
                        new StatusRequest(), deadline: DateTime.UtcNow.AddSeconds(2));
                    if (status.Leader == status.Header.MemberId) leader = member;
                }

                if (leader >= 0) return leader;
            }
            catch (RpcException)
            {
                // Not up yet. Retry until the deadline.
                await Task.Delay(10);
            }
        }

        throw new TimeoutException($"{_store.Name} has no leader; "
            + $"output:\n{string.Join('\n', _members.OfType<BinaryProcess>().Select(member => member.Output))}");
    }

    public TimeSpan ProcessorTime() =>
        _members.OfType<BinaryProcess>().Aggregate(TimeSpan.Zero, (sum, member) => sum + member.ProcessorTime());

    /// <summary>Returns the resident memory of the largest member.</summary>
    public double ResidentMebibytes() =>
        _members.OfType<BinaryProcess>().Max(member => member.ResidentBytes()) / 1048576.0;

    public async Task KillAsync(int member)
    {
        Member(member).KillHard();
        await Member(member).WaitForExitAsync();
        _members[member] = null;
    }

    public async Task TerminateAsync(int member)
    {
        await Member(member).DisposeAsync();
        _members[member] = null;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var client in Clients) client.Dispose();
        await Task.WhenAll(_members.OfType<BinaryProcess>().Select(member => member.DisposeAsync().AsTask()));
    }
}
