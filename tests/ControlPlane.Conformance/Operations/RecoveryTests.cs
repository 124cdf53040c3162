using System.Diagnostics;
using System.Text.Json.Nodes;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Operations;

/// <summary>
/// Kills a node and checks that its work is rescheduled. Prints the recovery time for the benchmark docs.
/// </summary>
[Trait("Runs", "Alone")]
public sealed class RecoveryTests(ITestOutputHelper output)
{
    // The recovery time that the quick start states for these flags.
    private static readonly TimeSpan RecoveryTimeMax = TimeSpan.FromSeconds(25);

    private const string Job =
        """
        apiVersion: batch/v1
        kind: Job
        metadata: {name: work}
        spec:
          template:
            spec:
              restartPolicy: Never
              terminationGracePeriodSeconds: 1
              containers: [{name: c, image: any, command: [sleep, "600"]}]
        """;

    [SlowFact]
    public async Task Work_of_a_killed_agent_runs_elsewhere_within_25_seconds()
    {
        using var scratch = new Scratch();
        await using var cluster = await Operator.LaunchAsync(scratch, 1);
        await cluster.StartAsync("s1", "--node-monitor-grace-period", "8s",
            "--default-not-ready-toleration-seconds", "12", "--default-unreachable-toleration-seconds", "12");
        await using var first = await StartAgentAsync("worker-a");
        await using var second = await StartAgentAsync("worker-b");
        var agents = new Dictionary<string, BinaryProcess> { ["worker-a"] = first, ["worker-b"] = second };
        await cluster.ApplyAsync("s1", Job);
        var lost = (await Eventually.BecomesAsync(RunningOnAsync, nodes => nodes.Count > 0)).Single();

        var clock = Stopwatch.StartNew();
        agents[lost].KillHard();
        await Eventually.Within(RecoveryTimeMax).BecomesAsync(RunningOnAsync, nodes => nodes.Any(node => node != lost));
        output.WriteLine(
            $"{clock.Elapsed.TotalSeconds:0.0} s from kill -9 of the agent to its Job's pod running on another node");

        // The killed agent left its process running. After a restart, it stops the pod that was moved to another node.
        await using var back = await StartAgentAsync(lost);
        await Eventually.BecomesAsync(PodsAsync, pods => pods.Count == 1);
        await cluster.OkAsync("s1", "delete", "job", "work", "--cascade", "background");
        await Eventually.BecomesAsync(PodsAsync, pods => pods.Count == 0);

        async Task<BinaryProcess> StartAgentAsync(string name)
        {
            var agent = await cluster.LaunchAsync("s1", "agent", "--name", name, "--data", scratch[name]);
            await agent.WaitForLineAsync("Ready: ");
            return agent;
        }

        async Task<List<string>> RunningOnAsync() =>
            [.. (await PodsAsync()).Where(pod => (string?)pod["status"]?["phase"] == "Running")
                .Select(pod => (string)pod["spec"]!["nodeName"]!)];

        async Task<List<JsonNode>> PodsAsync() =>
            [.. JsonNode.Parse(await cluster.OkAsync("s1", "get", "pods", "-o", "json"))!["items"]!.AsArray()
                .Select(pod => pod!)];
    }
}
