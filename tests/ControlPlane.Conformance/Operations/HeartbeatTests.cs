using System.Text.Json.Nodes;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Operations;

/// <summary>
/// A cluster that is large enough, relative to its grace period, for heartbeats to replace most Lease renewals (ADR
/// 10).
/// </summary>
public sealed class HeartbeatTests
{
    private const int NodeCount = 400;

    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(8);

    [SlowFact]
    public async Task Nodes_stay_ready_with_old_leases_keep_their_names_and_are_lost_when_their_agent_dies()
    {
        using var scratch = new Scratch();
        await using var cluster = await Operator.LaunchAsync(scratch, 1);
        await cluster.StartAsync("s1", "--node-monitor-grace-period", $"{Grace.TotalSeconds}s");
        await using var agent = await StartAgentAsync("first", NodeCount);
        await agent.WaitForLineAsync("Ready: ");
        await Eventually.BecomesAsync(async () => (Age: await OldestLeaseAsync(), Lost: await LostCountAsync()),
            seen => seen.Age > Grace * 1.25 && seen.Lost == 0);

        await using var duplicate = await StartAgentAsync("second", 1);
        await duplicate.WaitForLineAsync("is in use by another agent, on another host");
        agent.KillHard();
        await Eventually.BecomesAsync(LostCountAsync, count => count == NodeCount);

        Task<BinaryProcess> StartAgentAsync(string directory, int count) =>
            cluster.LaunchAsync("s1", "agent", "--simulated-nodes", $"{count}", "--data", scratch[directory]);

        async Task<int> LostCountAsync() => (await cluster.OkAsync("s1", "get", "nodes")).AsSpan().Count("NotReady");

        async Task<TimeSpan> OldestLeaseAsync()
        {
            var leases = await cluster.OkAsync("s1", "get", "leases", "-n", "kube-node-lease", "-o", "json");
            var times = JsonNode.Parse(leases)!["items"]!.AsArray()
                .Select(lease => (DateTimeOffset)lease!["spec"]!["renewTime"]!).ToList();
            return times.Max() - times.Min();
        }
    }
}
