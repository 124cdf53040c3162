using ControlPlane.Harness;

namespace ControlPlane.Conformance.Deploy;

/// <summary>What a new app gets without asking for it.</summary>
[Trait("Suite", "Long")]
[Trait("Part", "apps")]
public sealed class AppOperationTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string Serve = "busybox httpd -f -p $PORT";

    private readonly AppCluster _cluster = new(output);

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [SlowFact]
    public async Task A_hung_web_process_is_restarted()
    {
        // Four periods of up to 70 s, and the pod's grace period.
        TestTimeout.RaiseTo(TimeSpan.FromMinutes(10));
        await StartAsync("processes: {web: {drain: 1s}}");
        await DeployAsync($"echo up >index.html; {Serve} & echo $! >pid; wait");

        await _cluster.ShellAsync("kubectl exec deploy/shop-web -- sh -c 'kill -STOP $(cat pid)'");

        await _cluster.ShellAsync($"kubectl wait pod -l controlplane.dev/process=web {TestTimeout.Flag} "
            + "--for='jsonpath={.status.containerStatuses[0].restartCount}=1'");
        await Eventually.BecomesAsync(() => _cluster.FetchAsync("/"), page => page == "up\n");
    }

    [SlowFact]
    public async Task A_nightly_run_outlasts_a_drain_and_a_change_of_the_clocks()
    {
        await StartAsync("schedules: {nightly: {command: sleep 9999, schedule: '30 2 * * *', timeZone: Europe/Paris}}");
        await DeployAsync(Serve);
        await _cluster.ShellAsync("kubectl create job run --from=cronjob/shop-nightly");
        await Eventually.BecomesAsync(
            () => _cluster.ShellAsync("kubectl get pods -l job-name=run"), pods => pods.Contains("Running"));

        // The drain would wait for hours, so its first attempt ends it.
        var drain = await _cluster.ShellAsync("kubectl drain machine-1 --pod-selector=job-name=run 2>&1 "
            + "| grep -m 1 'error when evicting\\|drained'");

        var annotations = await _cluster.ShellAsync("kubectl get cronjob -o jsonpath={..metadata.annotations}");
        Assert.Multiple(
            () => Assert.Contains("is a run that would not be repeated", drain),
            () => Assert.Contains("\"controlplane.dev/dst\":\"once\"", annotations));
    }

    [SlowFact]
    public async Task A_migration_outlasts_the_timeout_of_its_deploy()
    {
        // Without replicas, the short timeout covers only the start of the migration.
        await StartAsync("processes: {web: {replicas: 0}}");
        _cluster.Write("Procfile", $"web: {Serve}\nrelease: sleep 15; echo migrated\n");

        var deployed = await _cluster.RunAsync(0, "deploy", "shop", "--from", "busybox", "--timeout=10s");

        Assert.Contains("migrated", deployed);
    }

    [SlowFact]
    public async Task A_variable_that_is_built_in_or_returns_with_a_rollback_is_named()
    {
        const string Stale = "the image was built with an earlier value of API_URL";
        await StartAsync("build: {command: echo $API_URL >index.html, config: [API_URL]}");
        await AppAsync("config set API_URL=old");
        await DeployAsync(Serve);

        string[] change = ["app", "config", "set", "API_URL=new", "-a", "shop"];
        var changed = await _cluster.RunAsync(1, change);
        var returned = await AppAsync("rollback v1");
        Assert.Multiple(
            () => Assert.Contains("App shop in namespace default", changed),
            () => Assert.Contains(Stale, changed),
            () => Assert.DoesNotContain("Released", changed),
            () => Assert.Contains("this brings back the earlier value of API_URL", returned),
            () => Assert.DoesNotContain(Stale, returned));

        await _cluster.RunAsync(1, change);
        Assert.Contains(Stale, await AppAsync("rollback v1 --keep-config"));
        Assert.Contains(Stale, await AppAsync("status"));
        Assert.Contains("new", await AppAsync("config get"));
        await DeployAsync(Serve);
        Assert.DoesNotContain(Stale, await AppAsync("status"));
        await Eventually.BecomesAsync(() => _cluster.FetchAsync("/"), page => page == "new\n");
    }

    [SlowFact]
    public async Task A_busy_log_keeps_more_than_64_MiB()
    {
        await StartAsync("{}");
        const string TenMegabytes = "busybox yes $(busybox seq 300) | busybox head -n 9200";
        await DeployAsync($"{Serve} & echo first; for _ in 1 2 3 4 5 6 7 8 9; do {TenMegabytes}; sleep 4; done; "
            + "echo last; wait");

        await Eventually.BecomesAsync(
            () => _cluster.ShellAsync("kubectl logs deploy/shop-web --tail=1 | cut -c-9"), line => line == "last\n");

        Assert.Equal("first\n", await _cluster.ShellAsync("kubectl logs deploy/shop-web --limit-bytes=6"));
    }

    [SlowFact]
    public async Task A_full_host_evicts_a_build_instead_of_a_larger_process_with_data()
    {
        await StartAsync("processes: {web: {volumes: {data: {path: /data}}}}", kind: "small-disk");
        await DeployAsync($"busybox head -c 150000000 /dev/zero >scratch; {Serve}");
        _cluster.Write("../build/Procfile", $"web: {Serve}");
        _cluster.Write("../build/Appfile.yaml",
            "build: {command: 'busybox head -c 80000000 /dev/zero >scratch; echo written; sleep 9999'}");
        _cluster.Write("../build.log", "");
        var build = _cluster.ShellAsync($"$CLI deploy build --from busybox {TestTimeout.Flag} >build.log 2>&1 || :");
        await Eventually.BecomesAsync(() => _cluster.ShellAsync("cat build.log"), log => log.Contains("written\n"));

        // Evictions start below 500 MiB, so either pod frees enough.
        await _cluster.OnAsync("machine-1", "fallocate -l $(($(df -m --output=avail . | tail -1) - 470))M filler");

        var failed = await Eventually.BecomesAsync(
            () => _cluster.ShellAsync("kubectl get pods --field-selector status.phase=Failed -o name"),
            pods => pods != "" || build.IsCompleted);
        Assert.DoesNotContain("shop", failed);
        await build;
        Assert.Contains("low on resource", await _cluster.ShellAsync("cat build.log"));
    }

    private async Task StartAsync(string appfile, string kind = "usual")
    {
        _cluster.Registry.Add("library/busybox", BusyBoxImage.Build());
        await _cluster.StartAsync(nodeCount: 1, kind);
        _cluster.Write("Appfile.yaml", appfile);
    }

    private Task<string> DeployAsync(string command) => _cluster.DeployAsync("--from", "busybox", "--command", command);

    private Task<string> AppAsync(string command) => _cluster.RunAsync(0, ["app", .. command.Split(' '), "-a", "shop"]);
}
