namespace ControlPlane.Conformance.Workloads;

/// <summary>A CronJob's next run times in kubectl, and validation of the annotations that affect them.</summary>
public sealed class CronJobTests(DevServer server) : IClassFixture<DevServer>
{
    [Fact]
    public async Task The_next_runs_appear_in_the_wide_table()
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        var space = "cron";
        await kubectl.OkAsync("create", "namespace", space);
        async Task<string> RunAsync(params string[] arguments) => await kubectl.OkAsync(["-n", space, .. arguments]);

        await RunAsync("create", "cronjob", "yearly", "--image=i", "--schedule=30 2 1 1 *", "--", "true");
        await RunAsync("patch", "cronjob", "yearly", "-p", """{"spec":{"timeZone":"Europe/Berlin"}}""");

        const string Times = @"\d{4}-01-01T02:30:00\+01:00, \d{4}-01-01T02:30:00\+01:00, \d{4}-01-01T02:30:00\+01:00";
        var wide = await RunAsync("get", "cronjob", "-o", "wide");
        Assert.Contains("NEXT RUNS", wide);
        Assert.Matches(Times, wide);

        await RunAsync("patch", "cronjob", "yearly", "-p", """{"spec":{"suspend":true}}""");
        Assert.DoesNotMatch(Times, await RunAsync("get", "cronjob", "-o", "wide"));
    }
}
