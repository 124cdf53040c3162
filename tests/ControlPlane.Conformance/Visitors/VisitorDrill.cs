using System.Diagnostics;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Visitors;

/// <summary>Injects one fault, and judges the stateless app through every host that stays reachable.</summary>
internal sealed class VisitorDrill(VisitedCluster cluster, ITestOutputHelper output)
{
    /// <summary>Longer than the nodes' grace period, which is 40 s.</summary>
    public static readonly TimeSpan FaultDuration = TimeSpan.FromSeconds(60);

    private const double BadPartMax = 0.01;

    private static readonly TimeSpan ServiceOutageMax = TimeSpan.FromSeconds(3);

    /// <summary>This also opens the proxies' connections to all replicas.</summary>
    public static async Task UntilAllPathsWorkAsync(Visits visits) =>
        await Eventually.BecomesAsync(() => visits.BetweenAsync(visits.Now, visits.Now + TimeSpan.FromSeconds(1)),
            sample => sample.Count > 0 && sample.TrueForAll(visit => visit.Failure is null));

    /// <returns>The time until the other hosts had three ready replicas, if the fault stops a node.</returns>
    public async Task<TimeSpan> RunAsync(Fault fault)
    {
        await cluster.EnsureStartedAsync();
        var logStarts = cluster.Hosts.ConvertAll(host => host.Output.Length);
        try
        {
            await PrepareAsync();
            if (fault.Before is not null) await fault.Before();
            var leader = await cluster.LeaderAsync();
            return await JudgeAsync(fault, fault.IsOnLeader ? leader : cluster.Hosts.First(host => host != leader));
        }
        catch
        {
            foreach (var (host, start) in cluster.Hosts.Zip(logStarts))
            {
                output.WriteLine($"{host.Name}:\n{host.Output[start..]}");
            }

            throw;
        }
    }

    // After a fault, two replicas share a host for minutes, or for hours if the other has failed twice.
    public async Task PrepareAsync()
    {
        await cluster.UntilHealthyAsync();
        if ((await cluster.ReplicaNodesAsync()).Distinct().Count() < 3) await cluster.RollOutAsync();
    }

    private async Task<TimeSpan> JudgeAsync(Fault fault, VisitedHost victim)
    {
        var healthy = cluster.Hosts.ConvertAll(host => host.Name);
        if (fault.StopsNode) healthy.Remove(victim.Name);
        var nodesBefore = await cluster.NodeStatesAsync();
        await using var visits = new Visits(cluster.Hosts, cluster.ServiceAddress);
        await UntilAllPathsWorkAsync(visits);

        var start = visits.Now;
        List<Visit> seen;
        bool wasRolledOut;
        var rollout = Task.CompletedTask;
        var replaced = Task.FromResult(TimeSpan.Zero);
        try
        {
            await fault.Set(victim, true);
            var server = fault.StallsWrites ? cluster.Hosts.First(host => host != victim) : null;
            if (fault.RollsOut) rollout = cluster.RollOutAsync(server);
            else if (fault.StopsNode) replaced = TimeReplacementAsync(victim);
            seen = await visits.BetweenAsync(start, start + FaultDuration);
            wasRolledOut = rollout.IsCompleted;
        }
        finally
        {
            await fault.Set(victim, false);
        }

        var badPart = Report(seen, start, out var serviceOutage);
        await rollout;
        await cluster.UntilHealthyAsync();
        var nodesAfter = await cluster.NodeStatesAsync();
        var replicaNodes = await cluster.ReplicaNodesAsync();
        var replacedAfter = await replaced;
        if (replacedAfter > TimeSpan.Zero) output.WriteLine($"replaced after {replacedAfter.TotalSeconds:0.0} s");
        Assert.Multiple(
            () => Assert.InRange(badPart, 0, BadPartMax),
            () => Assert.InRange(serviceOutage, TimeSpan.Zero, ServiceOutageMax),
            () => Assert.Equal(healthy.Select(name => nodesBefore[name]), healthy.Select(name => nodesAfter[name])),
            () => Assert.InRange(replicaNodes.Distinct().Count(), 2, 3),
            () => Assert.True(wasRolledOut || fault.StopsNode, "the rollout ended only after the fault"));
        return replacedAfter;
    }

    private async Task<TimeSpan> TimeReplacementAsync(VisitedHost victim)
    {
        var clock = Stopwatch.StartNew();
        using var api = cluster.ApiOf(cluster.Hosts.First(host => host != victim));
        await Eventually.BecomesAsync(() => cluster.ReplicaNodesAsync(api),
            nodes => nodes.Count(node => node != victim.Name) == 3);
        return clock.Elapsed;
    }

    /// <summary>Prints the result, and returns the bad part of the requests through the ingress.</summary>
    /// <param name="serviceOutage">The sum of the Service's outages.</param>
    public double Report(List<Visit> seen, TimeSpan start, out TimeSpan serviceOutage)
    {
        var requests = seen.FindAll(visit => visit.IsThroughIngress);
        var badCount = requests.Count(visit => visit.Failure is not null);
        var badCalls = seen.FindAll(visit => !visit.IsThroughIngress && visit.Failure is not null);
        serviceOutage = Visits.SumOutages(badCalls);
        output.WriteLine($"ingress: {badCount} of {requests.Count} bad; "
            + $"Service: {badCalls.Count} bad, for {serviceOutage.TotalSeconds:0.0} s");
        foreach (var group in seen.Where(visit => visit.Failure is not null)
            .GroupBy(visit => (visit.Host, Path: visit.IsThroughIngress ? "ingress" : "Service", visit.Failure)))
        {
            var seconds = group.Select(visit => (int)(visit.At - start).TotalSeconds).Distinct();
            output.WriteLine($"  {group.Key}: {group.Count()} in the seconds {string.Join(' ', seconds)}");
        }

        return (double)badCount / requests.Count;
    }
}

internal delegate Task FaultSwitch(VisitedHost host, bool isFaulty);

/// <param name="Set">Starts or ends the fault on a host.</param>
internal sealed record Fault(FaultSwitch Set)
{
    public bool IsOnLeader { get; init; }

    /// <summary>Whether that host's node may become <c>Unknown</c>, and may hold up a rollout.</summary>
    public bool StopsNode { get; init; }

    /// <summary>Whether the app gets a new release during the fault.</summary>
    public bool RollsOut { get; init; }

    /// <summary>
    /// Whether that host's server at first accepts writes that it cannot confirm. Their outcome is unknown, which ends
    /// a command, so the rollout uses another server.
    /// </summary>
    public bool StallsWrites { get; init; }

    /// <summary>A further condition to wait for before the fault.</summary>
    public Func<Task>? Before { get; init; }
}
