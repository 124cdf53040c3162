namespace ControlPlane.Conformance;

/// <summary>Runs the getting-started example: a service, a worker pool and a nightly job from one directory.</summary>
public sealed class WebAndBatchTests(DevServer server) : IClassFixture<DevServer>
{
    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(120);

    [Theory]
    [MemberData(nameof(Kubectl.NewestAndOldest), MemberType = typeof(Kubectl))]
    public async Task Every_workload_in_the_directory_runs(string version)
    {
        var kubectl = await Kubectl.FindAsync(version, server.KubeConfig, server.Scratch);
        var space = "web-and-batch-" + version.Replace('.', '-');
        await kubectl.OkAsync("create", "namespace", space);
        async Task<string> RunAsync(params string[] arguments) =>
            Succeeded(await kubectl.RunAsync(["-n", space, .. arguments], null, Deadline));

        var applied = await kubectl.RunAsync(
            "-n", space, "apply", "-f", Path.Combine(AppContext.BaseDirectory, "scenarios", "web-and-batch"));
        Assert.True(applied.ExitCode == 0, applied.ToString());
        foreach (var (name, replicas) in new[] { ("web", 3), ("workers", 2) })
        {
            Assert.Contains(
                "successfully rolled out", await RunAsync("rollout", "status", $"deployment/{name}", "--timeout=110s"));
            Assert.Matches($@"{name}\s+{replicas}/{replicas}\s", await RunAsync("get", "deployment", name));
        }

        await Eventually.BecomesAsync(
            () => RunAsync("logs", "deployment/web"), log => log.Contains("serves version 1"), Deadline);
        await Eventually.BecomesAsync(
            () => RunAsync("logs", "deployment/workers"), log => log.Contains("task 1 done"), Deadline);
        await Eventually.BecomesAsync(
            () => RunAsync("get", "pdb", "web", "-o", "jsonpath={.status.disruptionsAllowed}"), left => left == "1",
            Deadline);

        // Trigger the nightly job now.
        Assert.Matches(@"report\s+30 2 \* \* \*\s+Europe/Berlin", await RunAsync("get", "cronjob", "report"));
        await RunAsync("create", "job", "report-now", "--from=cronjob/report");
        await RunAsync("wait", "--for=condition=complete", "job/report-now", "--timeout=110s");
        Assert.Matches(@"report of \d{4}-\d\d-\d\d written", await RunAsync("logs", "job/report-now"));
        await kubectl.OkAsync("delete", "namespace", space);
    }

    private static string Succeeded(ControlPlane.Harness.Finished finished)
    {
        Assert.True(finished.ExitCode == 0, finished.ToString());
        return finished.Output;
    }
}
