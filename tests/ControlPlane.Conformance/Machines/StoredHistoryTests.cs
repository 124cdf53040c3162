using System.Text.RegularExpressions;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Conformance.Operations;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>Restores databases whose claim, namespace or record in the cluster is gone.</summary>
[Trait("Suite", "Long")]
[Trait("Part", "recovery")]
public sealed class StoredHistoryTests(ITestOutputHelper output) : ShopHosts(output, "docs/operations/recovery.md")
{
    private const string Fill = "create table t as select generate_series(1, 400) n";
    private const string Extend = "insert into t select generate_series(1, 135)";
    private const string Dana = "--kubeconfig dana.kubeconfig";

    private string Orders => $"orders.postgres-{PostgresVersion}";

    [SlowFact]
    public async Task Every_archived_row_returns_from_a_directory()
    {
        await BootAsync(hostCount: 2);
        await LoseAndRestoreAsync(Backups);
    }

    [SlowFact]
    public async Task Every_archived_row_returns_from_S3()
    {
        await BootAsync(hostCount: 2);
        await using var s3 = await SeaweedFs.StartAsync(Hosts.Scratch);
        await using var relays = new LoopbackRelays(Hosts);
        await relays.ShareAsync(SeaweedFs.Port, 1, 2);
        Variables = string.Concat(SeaweedFs.Variables.Select(pair => $"export {pair.Key}={pair.Value}\n"));
        await LoseAndRestoreAsync("s3://backups/drill");
    }

    private static string SqlIn(string team, string sql) =>
        $"controlplane app db shell -n {team} -a orders postgres -- -qAtc '{sql}'";

    private static string RestoreIn(string team) => $"controlplane app db restore -n {team} -a orders postgres";

    private async Task LoseAndRestoreAsync(string location)
    {
        PatroniImage.AddTo(Hub);
        await RunAsync("controlplane setup");
        await SetUpBackupsAsync(location);

        // The cluster's last backup lacks the namespaces "team" and "late", and the upgrade in "upgraded".
        await CreateAsync("upgraded");
        await RunAsync("controlplane backup now");
        await Task.WhenAll(LoseClaimAndNamespaceAsync(), UpgradeAsync(), CreateAndArchiveAsync("late"));

        Copy("backup.key", to: 2);
        await Hosts.DestroyAsync(1);
        AdminHost = 2;
        var page = BlocksOf("Everything is gone", 2);
        await RunAsync(page[0].Replace("/mnt/backups", location));
        await RunAsync($"{page[1]} --force");
        await AssertRowsAsync("upgraded", 535);

        await RunAsync("kubectl create namespace late");
        await ApplyOrdersAsync("late", $"version: {PostgresVersion}");
        Assert.Contains("backup grant", await FailsAsync($"{RestoreIn("late")} --time latest"));
        var (id, directory) = await FindDeletedAsync("late");
        await RunAsync($"controlplane backup grant {directory} --to late; {RestoreIn("late")} --history {id}");
        await AssertRowsAsync("late", 400);
    }

    private async Task CreateAsync(string team)
    {
        await RunAsync($"kubectl create namespace {team}");
        await ApplyOrdersAsync(team, $"version: {PostgresVersion}");
        await UntilArchivingAsync(team, Orders);
        await RunAsync(SqlIn(team, Fill));
    }

    private async Task CreateAndArchiveAsync(string team)
    {
        await CreateAsync(team);
        await WaitForArchiveAsync("orders", team);
    }

    private async Task UpgradeAsync()
    {
        await RunAsync("controlplane app db upgrade -n upgraded -a orders postgres 17 --image patroni:17");
        await UntilArchivingAsync("upgraded", "orders.postgres-17");
        await RunAsync(SqlIn("upgraded", Extend));
        await WaitForArchiveAsync("orders", "upgraded");
    }

    private async Task LoseClaimAndNamespaceAsync()
    {
        await CreateAsync("team");
        await RunAsync("controlplane app db backup -n team -a orders postgres");
        await RunAsync($"""
            kubectl delete -n team pvc {Orders} --wait=false; kubectl delete -n team pod orders-postgres-0
            kubectl wait -n team --for delete pvc/{Orders} {TestTimeout.Flag}
            {RestoreIn("team")}
            """);
        await AssertRowsAsync("team", 400);

        // The restored claim has a second history, whose base backup lacks these rows.
        await UntilAsync(1, $"{Admin}sleep 1; controlplane backup histories -n team", "(?s)any time.*any time");
        await RunAsync(SqlIn("team", Extend));
        await WaitForArchiveAsync("orders", "team");
        await RunAsync("""
            kubectl delete namespace team; kubectl create namespace team
            controlplane user add dana --role admin -n team
            """);
        await ApplyOrdersAsync("team", $"version: {PostgresVersion}");
        await UntilArchivingAsync("team", Orders);
        var (id, directory) = await FindDeletedAsync("team");
        await AssertHiddenAsync(id, directory);
        await RunAsync($"controlplane backup grant {directory} --to team; {RestoreIn("team")} --history {id} {Dana}");
        await AssertRowsAsync("team", 535);
    }

    // The administrator of the new namespace knows the history's ID and its file.
    private async Task AssertHiddenAsync(string id, string directory)
    {
        Assert.DoesNotContain(id, await RunAsync($"controlplane backup histories {Dana}"));
        Assert.Contains("volumebackups/data", await FailsAsync($"controlplane backup histories -A {Dana}"));
        Assert.Contains("Forbidden", await FailsAsync($"controlplane backup grant {directory} --to team {Dana}"));
        Assert.Contains("backup grant", await FailsAsync($"{RestoreIn("team")} --history {id} {Dana}"));
        Assert.Contains("backup grant", await FailsAsync($"{RestoreIn("team")} --time latest {Dana}"));
        Assert.Contains("that this namespace may read",
            await FailsAsync($"controlplane volume restore copy --backup {Orders}.at-latest.{id} {Dana}"));
        var file = $"--file volumes/{directory}/{Orders}/latest --size 1Gi";
        Assert.Contains("volumebackups/data", await FailsAsync($"controlplane volume restore copy {file} {Dana}"));
    }

    // Returns the newest history.
    private async Task<(string Id, string Directory)> FindDeletedAsync(string team)
    {
        var row = Regex.Matches(await RunAsync("controlplane backup histories -A"), $@"(?m)^(\w+) +({team}\.\S+) ")[^1];
        return (row.Groups[1].Value, row.Groups[2].Value);
    }

    private async Task AssertRowsAsync(string team, int count) =>
        Assert.Equal($"{count}\n", await RunAsync(SqlIn(team, "select count(*) from t")));
}
