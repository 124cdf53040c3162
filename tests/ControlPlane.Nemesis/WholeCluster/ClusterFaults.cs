using ControlPlane.Nemesis.Network;

namespace ControlPlane.Nemesis.WholeCluster;

/// <summary>
/// Kills, pauses and partitions servers and agents, and loses their hosts. Each fault occurs before any repeats.
/// </summary>
/// <param name="api">The proxies in front of the servers' API ports.</param>
internal sealed class ClusterFaults(Members hosts, MemberNetwork api, Group group, HostFaults power,
    ServerReplacement replacement, PodEvidence pods, Random random)
{
    private enum Kind { Kill, Pause, Partition }

    private enum Scope { Leader, Agent, LeaderAndAgent, Follower, AllServers, AllAgents }

    public int Count { get; private set; }

    /// <summary>Injects faults until canceled, but at least one loss of each kind of host and one other.</summary>
    public async Task InjectAsync(CancellationToken stop)
    {
        Func<Task>[] losses = [power.RunAsync, () => replacement.RunAsync(random.Next(hosts.FirstCount))];
        var others = Enum.GetValues<Kind>().SelectMany(_ => Enum.GetValues<Scope>(),
            (kind, scope) => (Func<Task>)(() => InjectAsync(kind, scope, stop))).ToArray();
        while (true)
        {
            random.Shuffle(others);
            foreach (var fault in others.Chunk(others.Length / 3).SelectMany(chunk => losses.Concat(chunk)))
            {
                if (stop.IsCancellationRequested && Count > losses.Length) return;
                await fault();
                Count++;
                for (var host = 0; host < hosts.Count; host++) await Waiting.UntilReadyAsync(hosts, host);
                await pods.RequireCallsAsync(NodesExcept([]));
                pods.RequireNoViolation();
                RequireAllRunning();
            }
        }
    }

    /// <exception cref="GuaranteeViolationException">A process exited on its own.</exception>
    public void RequireAllRunning()
    {
        for (var host = 0; host < hosts.Count; host++)
        {
            if (hosts.ExitOf(host) is not { } exit) continue;
            throw new GuaranteeViolationException($"{ClusterTarget.NameOf(hosts.Layout, host)} stopped with {exit}");
        }
    }

    private async Task InjectAsync(Kind kind, Scope scope, CancellationToken stop)
    {
        var victims = await VictimsOfAsync(scope);
        var seconds = random.Next(3) == 0 ? random.Next(15, 25) : random.Next(1, 8);
        var names = victims.Select(host => ClusterTarget.NameOf(hosts.Layout, host));
        group.Log($"{kind} {scope} ({string.Join(' ', names)}) for {seconds} s");
        foreach (var host in victims)
        {
            if (kind == Kind.Kill) await hosts.KillAsync(host);
            else if (kind == Kind.Pause) hosts.Pause(host);
            // An agent stays on the side of the old leader, which can no longer commit.
            else Partition(scope == Scope.LeaderAndAgent ? victims : [host]);
        }

        // A fault that leaves a quorum lasts until the pods on the other nodes have reached the API.
        await Task.WhenAll(Task.WhenAny(Task.Delay(TimeSpan.FromSeconds(seconds), stop)),
            scope == Scope.AllServers ? Task.CompletedTask : pods.RequireCallsAsync(NodesExcept(victims)));
        hosts.Network.Heal();
        api.Heal();
        victims.ForEach(kind == Kind.Kill ? host => hosts.Start(host) : hosts.Resume);
        await Task.WhenAny(Task.Delay(TimeSpan.FromSeconds(random.Next(1, 8)), stop));
    }

    private IEnumerable<string> NodesExcept(List<int> victims) =>
        power.Agents.Except(victims).Select(agent => ClusterTarget.NameOf(hosts.Layout, agent));

    private void Partition(List<int> side)
    {
        foreach (var network in new[] { hosts.Network, api })
        {
            new MemberPairs(network, [.. Enumerable.Range(0, hosts.Count)]).Across(side, link => link.Silence());
        }
    }

    private async Task<List<int>> VictimsOfAsync(Scope scope)
    {
        var leader = await group.LeaderAsync() ?? 0;
        var agent = random.Next(hosts.FirstCount, hosts.Count);
        return scope switch
        {
            Scope.Leader => [leader],
            Scope.Agent => [agent],
            Scope.LeaderAndAgent => [leader, agent],
            Scope.Follower => [(leader + 1) % hosts.FirstCount],
            Scope.AllServers => [.. Enumerable.Range(0, hosts.FirstCount)],
            _ => [.. Enumerable.Range(0, hosts.Count).Skip(hosts.FirstCount)],
        };
    }
}
