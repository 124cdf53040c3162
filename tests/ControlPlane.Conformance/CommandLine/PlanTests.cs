using System.Text.Json.Nodes;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.CommandLine;

/// <summary>Compares <c>controlplane plan</c> with what the scheduler then does.</summary>
public sealed class PlanTests
{
    private const string Web = """
        apiVersion: apps/v1
        kind: Deployment
        metadata: {name: web}
        spec:
          replicas: 5
          selector: {matchLabels: {app: web}}
          template:
            metadata: {labels: {app: web}}
            spec:
              nodeSelector: {controlplane.dev/simulated: "true"}
              hostUsers: false
              containers:
              - name: web
                image: busybox
                resources: {requests: {cpu: 14}}
        """;

    [SlowFact]
    public async Task A_plan_changes_nothing_and_matches_the_actual_placement()
    {
        using var scratch = new Scratch();
        await using var dev = BinaryProcess.Start(
            scratch.DirectoryPath, "dev", "--data", scratch["data"], "--listen", "127.0.0.1:0",
            "--dashboard-listen", "127.0.0.1:0", "--simulated-nodes", "2");
        await dev.WaitForLineAsync("Ready: ");
        var file = scratch["web.yaml"];
        await File.WriteAllTextAsync(file, Web, TestContext.Current.CancellationToken);

        // Two fit on each of the two nodes.
        await Eventually.BecomesAsync(PlanAsync, plan => plan == "2 2, 1 waits: Insufficient cpu");
        Assert.Equal("", await RunAsync("get", "pods", "-o", "name"));

        // The server warns about the template and again about the dry-run pod. The user sees the warning once.
        var before = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath, scratch.DirectoryPath, null,
            ["plan", "-f", file, "--kubeconfig", scratch["data/kubeconfig"]]);
        Assert.Single(before.Error.Split('\n'), line => line.Contains(".hostUsers: the container will not start"));

        await RunAsync("apply", "-f", file);
        await Eventually.BecomesAsync(RunningAsync, nodes => nodes == "2 2");
        // Running pods stay. The pending pod is not counted as scheduled, and the plan explains why it is pending.
        var plan = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath, scratch.DirectoryPath, null,
            ["plan", "-f", file, "--kubeconfig", scratch["data/kubeconfig"]]);
        Assert.Contains("4 pods already scheduled\n  1 pod would be pending (web-", plan.Output);

        async Task<string> PlanAsync()
        {
            var pods = JsonNode.Parse(await RunAsync("plan", "-f", file, "-o", "json"))!["pods"]!.AsArray();
            var waiting = pods.Where(pod => pod!["node"] is null).ToList();
            var isShort = waiting.All(pod => pod!["reason"]!.ToString().Contains("Insufficient cpu"));
            return $"{CountByNode(pods.Select(pod => pod!["node"]?.ToString()))}, {waiting.Count} waits: "
                + (isShort ? "Insufficient cpu" : "another reason");
        }

        async Task<string> RunningAsync()
        {
            var pods = JsonNode.Parse(await RunAsync("get", "pods", "-o", "json"))!["items"]!.AsArray();
            return CountByNode(pods.Select(pod => pod!["spec"]!["nodeName"]?.ToString()));
        }

        async Task<string> RunAsync(params string[] command)
        {
            var finished = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath, scratch.DirectoryPath, null,
                [.. command, "--kubeconfig", scratch["data/kubeconfig"]]);
            Assert.True(finished.ExitCode == 0, finished.Error);
            return finished.Output;
        }
    }

    [SlowFact]
    public async Task A_plan_considers_the_whole_file_and_quantifies_why_a_gang_is_pending()
    {
        const string Team = """
            apiVersion: batch/v1
            kind: Job
            metadata: {name: train, namespace: team}
            spec:
              parallelism: COUNT
              template:
                spec:
                  restartPolicy: Never
                  priorityClassName: urgent
                  schedulingGroup: {podGroupName: train}
                  nodeSelector: {controlplane.dev/simulated: "true"}
                  containers: [{name: main, image: busybox}]
            ---
            apiVersion: scheduling.k8s.io/v1beta1
            kind: PodGroup
            metadata: {name: train, namespace: team}
            spec: {priorityClassName: urgent, schedulingPolicy: {gang: {minCount: COUNT}}}
            ---
            apiVersion: v1
            kind: LimitRange
            metadata: {name: defaults, namespace: team}
            spec: {limits: [{type: Container, defaultRequest: {cpu: 10}}]}
            ---
            {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: urgent}, value: 5}
            ---
            {apiVersion: v1, kind: Namespace, metadata: {name: team}}
            """;
        using var scratch = new Scratch();
        await using var dev = BinaryProcess.Start(
            scratch.DirectoryPath, "dev", "--data", scratch["data"], "--listen", "127.0.0.1:0",
            "--dashboard-listen", "127.0.0.1:0", "--simulated-nodes", "1");
        await dev.WaitForLineAsync("export ");

        // The node has 32 CPUs, and only the file's LimitRange makes a pod request 10.
        await Eventually.BecomesAsync(
            () => RunAsync(3, "plan", "-f", "-"), plan => plan.Contains("3 pods would run on sim-00000"));
        Assert.Contains("4 pods would be pending", await RunAsync(4, "plan", "-f", "-"));
        Assert.DoesNotContain("team", await RunAsync(0, "get", "namespaces"));

        await RunAsync(4, "apply", "-f", "-");
        await Eventually.BecomesAsync(() => RunAsync(0, "explain-pending", "-A"),
            text => text.Contains("Together they request cpu 40. 3 of 4 would fit now."));
        Assert.StartsWith("No pod in namespace default is unscheduled.\n4 other pods are pending in team",
            await RunAsync(0, "explain-pending"));

        async Task<string> RunAsync(int podCount, params string[] command)
        {
            var finished = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath, scratch.DirectoryPath, null,
                [.. command, "--kubeconfig", scratch["data/kubeconfig"]],
                input: podCount == 0 ? null : Team.Replace("COUNT", $"{podCount}"));
            Assert.True(finished.ExitCode == 0, finished.Error);
            return finished.Output;
        }
    }

    private static string CountByNode(IEnumerable<string?> nodes) => string.Join(
        ' ', nodes.OfType<string>().GroupBy(node => node).Select(node => node.Count()));
}
