using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Conformance;

/// <summary>Runs the walkthrough from the queues guide: three environments on one cluster.</summary>
public sealed partial class QueueTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(120);

    [SlowFact(budgetSeconds: 240)]
    public async Task Development_borrows_what_the_others_leave_idle_and_gives_it_back()
    {
        using var scratch = new Scratch();
        await using var dev = BinaryProcess.Start(
            scratch.DirectoryPath, "dev", "--data", scratch["data"], "--listen", "127.0.0.1:0",
            "--dashboard-listen", "127.0.0.1:0", "--simulated-nodes", "2");
        await dev.WaitForLineAsync("Ready: ", Timeout);
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, scratch["data/kubeconfig"], scratch);
        var scenario = Path.Combine(AppContext.BaseDirectory, "scenarios", "environments");

        await kubectl.OkAsync("apply", "-f", Path.Combine(scenario, "development.yaml"));
        await UntilAsync("development 8 4, production 0 0, staging 0 0");
        await kubectl.OkAsync("apply", "-f", scenario);
        // Production gets its full demand, and staging gets two thirds of the rest.
        await UntilAsync("development 2 10, production 3 0, staging 3 1");
        await kubectl.OkAsync("scale", "deployment", "experiments", "-n", "development", "--replicas=0");
        await UntilAsync("development 0 0, production 3 0, staging 4 0");
        await kubectl.OkAsync("scale", "deployment", "experiments", "-n", "development", "--replicas=12");
        await UntilAsync("development 1 11, production 3 0, staging 4 0");

        await kubectl.OkAsync(
            "patch", "queue", "production", "--type=merge", "-p", """{"spec":{"limit":{"cpu":"24"}}}""");
        await kubectl.OkAsync("scale", "deployment", "shop", "-n", "production", "--replicas=4");
        await Eventually.BecomesAsync(
            () => kubectl.OkAsync("describe", "pods", "-n", "production"),
            pods => pods.Contains("queue \"production\" has reached its limit of cpu: 24. "
                + "It uses 24, and the pod requests 8."),
            Timeout);

        // Waits for the running and pending pod counts of each queue.
        Task UntilAsync(string wanted) => Eventually.BecomesAsync(
            async () => string.Join(", ", Row().Matches(await kubectl.OkAsync("get", "queues"))
                .Where(row => row.Groups[1].Value != "default")
                .Select(row => $"{row.Groups[1]} {row.Groups[2]} {row.Groups[3]}")),
            rows => rows == wanted, Timeout);
    }

    // NAME PARENT TIER WEIGHT SHARE ENTITLED RUNNING WAITING AGE
    [GeneratedRegex(@"^([a-z]+)(?: +\S+){5} +(\d+) +(\d+) +\S+ *$", RegexOptions.Multiline)]
    private static partial Regex Row();
}
