using ControlPlane.Conformance.Visitors;

namespace ControlPlane.Conformance.Soak;

/// <summary>Draws the faults of a seed. Every kind occurs once before any repeats.</summary>
/// <param name="steady">The host that gets no fault.</param>
internal sealed class FaultSchedule(WritingApp app, VisitedHost steady, int seed)
{
    // The longest outlast the nodes' grace period of 40 s.
    private const int SecondsMin = 10, SecondsMax = 50;

    private readonly Random _random = new(seed);
    private readonly Queue<(string Name, FaultSwitch Set)> _kinds = [];

    public ScheduledFault Next()
    {
        if (_kinds.Count == 0) Refill();
        var (name, set) = _kinds.Dequeue();
        var candidates = app.Cluster.Hosts.FindAll(host => host != steady);
        return new(app, steady)
        {
            Name = name,
            Set = set,
            Victim = candidates[_random.Next(candidates.Count)],
            IsOnLeader = _random.Next(2) == 0,
            Duration = TimeSpan.FromSeconds(_random.Next(SecondsMin, SecondsMax + 1)),
        };
    }

    private void Refill()
    {
        (string, FaultSwitch)[] kinds =
        [
            ("loses power", app.Cluster.SetOffAsync),
            ("is partitioned", (host, isCut) => host.SetLinkAsync(!isCut)),
            ("is shut down", (host, isOff) => isOff ? host.ShutDownAsync() : app.Cluster.SetOffAsync(host, false)),
            ("loses its agent", (host, isKilled) => host.SetAgentKilledAsync(isKilled)),
        ];
        _random.Shuffle(kinds);
        foreach (var kind in kinds) _kinds.Enqueue(kind);
    }
}

internal sealed class ScheduledFault(WritingApp app, VisitedHost steady)
{
    public required string Name { get; init; }

    public required FaultSwitch Set { get; init; }

    public required VisitedHost Victim { get; init; }

    /// <summary>Whether the victim first gets the Raft leader and the floating address.</summary>
    public required bool IsOnLeader { get; init; }

    public required TimeSpan Duration { get; init; }

    public async Task PrepareAsync()
    {
        // No fault would ever reach a primary on the steady host. It switches over before it stops.
        if (await app.UntilHealthyAsync() == steady)
        {
            await app.Cluster.Kubectl.OkAsync("delete", "pod", "-l", "controlplane.dev/database-role=primary");
            await app.UntilHealthyAsync();
        }

        if (IsOnLeader) await app.ConcentrateOnAsync(Victim);
    }

    /// <summary>Injects the fault, ends it, and waits until the cluster is healthy under the steady host.</summary>
    public async Task RunAsync(Visits visits)
    {
        await Set(Victim, true);
        await visits.BetweenAsync(visits.Now, visits.Now + Duration);
        await Set(Victim, false);
        await app.UntilHealthyAsync();
        if (await app.Cluster.LeaderAsync() != steady) await app.Cluster.RunAsync("move-leader", steady.Name);
    }

    public override string ToString() =>
        $"{Victim.Name}{(IsOnLeader ? ", the leader," : "")} {Name} for {Duration.TotalSeconds} s";
}
