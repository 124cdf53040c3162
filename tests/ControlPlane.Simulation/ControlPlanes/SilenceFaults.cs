using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Controllers.Nodes;
using ControlPlane.Simulation.Checking;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>
/// Cuts links, also across an election, and plays a follower. Only a host that is cut off alone and from all servers
/// may have its pods replaced early.
/// </summary>
internal sealed class SilenceFaults(
    IResourceClient api, IReadOnlyList<SimulatedHost> hosts, SimulatedTime time, SeededRandom random)
{
    // Covers a round of pings and the latency of the leader's write.
    private static readonly TimeSpan Delay = TimeSpan.FromSeconds(10);

    private readonly SimulatedPings _follower = new(hosts);
    private readonly Dictionary<string, TimeSpan> _lostAt = [];
    private HashSet<string> _marked = [];

    public SimulatedPings OfLeader { get; } = new(hosts);

    public async Task InjectAsync(Action elect, Action<string> log)
    {
        var host = random.Pick(hosts);
        SimulatedHost[] cut = random.Below(3) switch { 0 => [], 1 => [host], _ => [.. hosts] };
        log($"{host.NodeName} is cut off from the leader, and {cut.Length} hosts from all servers");
        OfLeader.CutOff = host;
        foreach (var one in cut) one.Line!.IsCut = true;
        await PauseAsync(TimeSpan.FromMilliseconds(random.Between(1, 15_000)));
        if (random.NextBool(0.5)) elect();
        await PauseAsync(TimeSpan.FromMilliseconds(random.Between(1, 15_000)));
        OfLeader.CutOff = null;
        foreach (var one in cut) one.Line!.IsCut = false;
    }

    public async Task FollowAsync(Task faults)
    {
        while (!faults.IsCompleted)
        {
            await PauseAsync(SuspectList.RefuteInterval);
            var leases = await api.ListAsync(SuspectList.Key.Resource, new(SuspectList.Key.Namespace), default);
            var list = leases.Items.FirstOrDefault(lease => lease.Name == SuspectList.Key.Name);
            await SuspectList.RefuteAsync(list?.ToDocument(), _follower, api, time, default);
            Check(await api.ListAsync(Node.Resource, ListQuery.All, default));
        }
    }

    private void Check(ResourceList nodes)
    {
        if (hosts.Where(host => host.Line!.IsCut).ToList() is [var only]) _lostAt[only.NodeName] = time.Elapsed;
        var marked = nodes.Items
            .Where(node => EarlyReplacement.SilenceOf(node.As<Node>()) == EarlyReplacement.Unresponsive)
            .Select(node => node.Name).ToHashSet();
        foreach (var name in marked.Except(_marked))
        {
            Guarantee.That(_lostAt.TryGetValue(name, out var at) && time.Elapsed - at < Delay, name,
                static name => $"the pods of {name} are replaced early, although it was not lost alone");
        }

        _marked = marked;
    }

    private Task PauseAsync(TimeSpan span) => time.PauseAsync(span, CancellationToken.None);
}
