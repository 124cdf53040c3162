using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Deploy;

public sealed partial class DatabaseTests
{
    private static string WaitForOrders => $"kubectl wait --for condition=Ready {Orders} {TestTimeout.Flag}";

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "databases")]
    public async Task The_rows_of_a_deleted_namespace_return_only_with_a_grant_and_fill_a_copy_and_a_missing_claim()
    {
        var (postgres, _) = await StartAsync(machineCount: 1);
        await SetUpBackupsAsync();
        var claim = $"orders.postgres-{postgres}";
        await ApplyServerAsync(postgres);
        await PrintsAsync($"sleep 1; ls {Archive}", @"\.base");
        await SqlAsync("create table t as select generate_series(1, 400) n", "-a orders");

        // The request archives these rows by itself.
        await RunAsync($$$"""
            token=$(kubectl get {{{Orders}}} -o jsonpath={.status.requestToken})
            kubectl patch {{{Orders}}} --type merge \
              -p "spec: {request: {token: $token, action: Restore, backup: {{{claim}}}.at-latest}}"
            kubectl wait --for jsonpath={.status.lastOperation.request.token}=$token {{{Orders}}} {{{TestTimeout.Flag}}}
            """);
        await AssertRowsAsync();
        await PrintsAsync($"sleep 1; ls {Archive}/*.base | wc -l", "^2");

        await RunAsync("""
            kubectl delete namespace staging; kubectl create namespace staging
            kubectl create rolebinding dana -n staging --clusterrole edit --user dana
            """, isAdmin: true);
        var all = await RunAsync("controlplane backup histories -A", isAdmin: true);
        var lost = Regex.Match(all, @"(?m)^(\w+) +(staging\.\S+) ").Groups;
        var restore = $"{RestoreCommand} -a orders --history {lost[1].Value}";
        await ApplyServerAsync(postgres);
        await PrintsAsync("sleep 1; controlplane backup histories", "any time");
        Assert.DoesNotContain(lost[1].Value, await RunAsync("controlplane backup histories"));
        Assert.Contains("volumebackups/data", await RunAsync("controlplane backup histories -A", 1));
        Assert.Contains("backup grant", await RunAsync(restore, 2));
        await RunAsync($"controlplane backup grant {lost[2].Value} --to staging", isAdmin: true);

        await RunAsync($"kubectl delete {Orders}; kubectl delete pvc {claim}; controlplane apply -f ../orders.yaml");
        await PrintsAsync("sleep 1; kubectl get databaseservers", "Blocked .* is missing");
        Assert.Contains("was recreated", await RunAsync($"{RestoreCommand} -a orders --time latest", 1));
        await RunAsync(restore);
        await AssertRowsAsync();

        Write("../copy.yaml", ServerOf(postgres,
            $", source: {{backupNamespace: staging, backup: {claim}.at-latest.{lost[1].Value}}}"));
        await RunAsync($"controlplane apply -n production -f ../copy.yaml; {WaitForOrders} -n production",
            isAdmin: true);
        await AssertRowsAsync("--kubeconfig ../production.kubeconfig");

        async Task AssertRowsAsync(string flags = "") =>
            Assert.Equal("400", await SqlAsync("select count(*) from t", $"-a orders {flags}"));
    }

    private static string ServerOf(int version, string fields = "") =>
        "{apiVersion: controlplane.dev/v1, kind: DatabaseServer, metadata: {name: orders-postgres}, "
        + $"spec: {{engine: postgres, version: {version}{fields}}}}}";

    private Task<string> ApplyServerAsync(int version)
    {
        Write("../orders.yaml", ServerOf(version));
        return RunAsync($"controlplane apply -f ../orders.yaml; {WaitForOrders}");
    }
}
