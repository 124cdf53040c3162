using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>
/// Runs the upgrade page on three hosts of release 0.7. A fourth requests the app <c>shop</c> from each, writes to the
/// replicated database of the app <c>orders</c>, and records which Jobs of a backlog have run.
/// </summary>
public sealed partial class UpgradePageTests(ITestOutputHelper output) : ShopHosts(output, "docs/operations/upgrade.md")
{
    private const int Visitor = 4;
    private const string Mirrored = "env $(cat /etc/default/controlplane-agent)";
    private const string Deploy = $"{Mirrored} controlplane deploy";

    [SlowFact(IsLongest = true)]
    [Trait("Suite", "Long")]
    [Trait("Part", "hosts")]
    public async Task No_page_row_or_job_is_lost_in_a_rollback_after_the_first_agent_and_an_upgrade()
    {
        var released = Environment.GetEnvironmentVariable("RELEASE_BINARY_a4004e55");
        Assert.SkipWhen(released is null, "RELEASE_BINARY_a4004e55 is not set; run .ci/long hosts");
        AddOrdersImages();
        await StartAsync(serverCount: 3, released);
        await UntilProxiesRunAsync(released);
        await StartTrafficAsync();
        await StoreResultAndKeyAsync();
        await StartBacklogAsync();
        await AssertProgressAsync();
        var backups = await BackUpAsync();

        var steps = BlocksOf("Upgrade", 2);
        await UpgradeUntilFirstAgentAsync(steps);
        await AssertProgressAsync();
        await SubmitJobsAsync(5);
        await RollBackAsync(released);

        var running = await RunningPodsAsync();
        await UpgradeAsync(steps);
        await AssertProgressAsync();
        Assert.NotEmpty(running);
        Assert.Empty(running.Except(await RunningPodsAsync()));
        await RunAsync($"{Deploy} shop\n{DeployOrders}");
        await RunAsync(
            $"kubectl wait --for condition=Ready databaseservers shop-postgres orders-postgres {TestTimeout.Flag}");
        await RunAsync("controlplane app db restart -a shop postgres");
        await AssertProgressAsync();

        await AssertEachJobRunsOnceAsync();
        await StopWritesAsync();
        await AssertStoredAsync(await AcknowledgedRowsAsync());
        await RestoreDatabasesAsync(backups);
        var responses = await ReportAsync("sort responses | uniq -c");
        await RestoreClusterAsync(backups);
        Assert.Matches(@"^ *\d{3,} good\n$", responses);
    }

    // Those of the apps and their databases.
    private async Task<string[]> RunningPodsAsync() => LinesOf(await RunAsync(
        "kubectl get pods --field-selector status.phase=Running --no-headers -o custom-columns="
        + "'NAME:.metadata.name,UID:.metadata.uid,RESTARTS:.status.containerStatuses[0].restartCount' | tr -s ' '"));

    private async Task UpgradeAsync(string[] steps)
    {
        var download = $"ln -sf '{BinaryProcess.BinaryPath}' controlplane-linux-x64";
        await RunAsync($"{download}\n{steps[0]}");
        for (var host = 1; host <= 3; host++)
        {
            await Hosts.OkAsync(host, $"{download}\n{steps[1]}");
            await UseBinaryAsync(host, BinaryProcess.BinaryPath);
        }

        await UntilUpgradedAsync();
        await UntilProxiesRunAsync(BinaryProcess.BinaryPath);
        await UntilAsync(1, $"{Admin}controlplane member list", "version floor 9");
    }

    // Without their units, the first two hosts keep their agents, and only the last one upgrades its own.
    private async Task UpgradeUntilFirstAgentAsync(string[] steps)
    {
        for (var host = 1; host <= 3; host++)
        {
            await Hosts.OkAsync(host, $"ln -sf '{BinaryProcess.BinaryPath}' controlplane-linux-x64\n{steps[1]}");
            await UseBinaryAsync(host, BinaryProcess.BinaryPath);
            if (host < 3) await Hosts.OkAsync(host, "systemctl stop controlplane-upgrade.service");
        }

        await UntilAsync(1, $"{Admin}controlplane status || true", "the agent on host-1, the agent on host-2");
        Assert.Contains("version floor 8", await RunAsync("controlplane member list"));
    }

    private async Task RollBackAsync(string released)
    {
        for (var host = 3; host >= 1; host--)
        {
            // `setup` keeps only a binary of one file.
            await Hosts.OkAsync(host, $"ln -s '{released}' /run/bin/controlplane-previous");
            await Hosts.OkAsync(host, BlocksOf("Roll back", 1)[0]);
            await UseBinaryAsync(host, released);
        }

        await RunAsync("kubectl rollout restart -n kube-system daemonset/controlplane-ingress");
        await UntilProxiesRunAsync(released);
        await AssertProgressAsync();
        await RunAsync($"""
            {DeployOrders}
            controlplane app db backup -a orders postgres
            controlplane app db backup -a shop postgres
            """);
    }

    private async Task<OldBackups> BackUpAsync()
    {
        var rows = await AcknowledgedRowsAsync();
        await RunAsync("controlplane app db backup -a orders postgres; controlplane backup now");
        var database = await RunAsync(
            "kubectl get volumebackups --sort-by .metadata.creationTimestamp -o name | grep -o 'orders.*' | tail -1");
        var cluster = await RunAsync($"controlplane backup list {Backups} --identity backup.key | tail -1");
        return new OldBackups(cluster.Split(' ')[0], database.Trim(), rows, _jobCount);
    }

    private async Task RestoreDatabasesAsync(OldBackups backups)
    {
        await RunAsync($"{Sql} 'delete from orders'; controlplane app db restore -a shop postgres");
        await AssertDataAsync();
        await RunAsync($"""
            {OrdersSql} 'delete from orders'
            controlplane app db restore -a orders postgres --backup {backups.OrdersName}
            {OrdersSql} 'insert into orders values (0)'
            """);
        await AssertStoredAsync(["0", .. backups.Rows]);
    }

    private async Task RestoreClusterAsync(OldBackups backups)
    {
        Copy("backup.key", to: Visitor);
        for (var host = 1; host <= 3; host++) await Hosts.DestroyAsync(host);
        AdminHost = Visitor;
        await RunAsync($"controlplane setup --restore {backups.ClusterFile} --identity backup.key");
        await RunAsync("controlplane backup resume --force");
        Assert.Equal($"{backups.JobCount}\n", await RunAsync("controlplane get jobs -n batch | grep -c ^job-"));

        // The pods of the deleted nodes are replaced only after their quarantine.
        await UntilAsync(Visitor, $"curl -sm 3 -H 'Host: shop.test' 10.0.0.{Visitor}", "^good\n$");
    }

    private async Task UntilProxiesRunAsync(string binary)
    {
        await RunAsync("kubectl rollout status -n kube-system daemonset/controlplane-ingress");

        // A managed proxy is the argument of `dotnet`.
        var files = File.Exists($"{binary}.dll")
            ? $"/proc/$id/root$(cut -d '' -f 2 /proc/$id/cmdline) '{binary}.dll'" : $"/proc/$id/exe '{binary}'";
        var compare = $@"for id in $(ss -Hltnp sport 80 | grep -Po 'pid=\K\d+'); do cmp {files} && echo same; done";
        for (var host = 1; host <= 3; host++) await UntilAsync(host, compare, "^same\n$");
    }

    /// <summary>Backups from before the upgrade, with what they must contain.</summary>
    private sealed record OldBackups(string ClusterFile, string OrdersName, string[] Rows, int JobCount);
}
