using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Charts;

/// <summary>Helm 4 with <c>--wait</c> on each of our kinds.</summary>
public sealed class HelmOwnKindTests(ITestOutputHelper output) : GitOpsCluster(output)
{
    private const string ShowReady = "kubectl get queues,databaseservers,workflowruns,volumebackups,volumerestores,"
        + "volumemoves -l app.kubernetes.io/managed-by=Helm -o jsonpath='{.items[*].status.conditions[0].status}'";

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "gitops")]
    public async Task Helm_returns_only_when_an_object_works_and_fails_if_it_cannot()
    {
        await StartAsync();
        var documents = Examples.Split("---\n");
        Write("queues.yaml", string.Join("---\n", documents.Where(one => one.Contains("kind: Queue"))));
        Assert.Contains("there is no queue", await RunAsync("kubectl apply --dry-run=server -f queues.yaml"));

        var waves = documents.GroupBy(one => Regex.Match(one, "(?<=sync-wave: \").").Value).ToList();
        foreach (var (wave, readyCount) in waves.Zip([4, 5, 7]))
        {
            await InstallAsync($"wave{wave.Key}", string.Join("---\n", wave), $"--wait-for-jobs {TestTimeout.Flag}");
            Assert.Equal(string.Join(' ', Enumerable.Repeat("True", readyCount)), await RunAsync(ShowReady));
        }

        await Task.WhenAll([.. BrokenObjects().Select(FailAsync), FixRolloutAsync(), BackUpBeforeUpgradeAsync()]);
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "gitops")]
    public async Task Helm_waits_for_the_release_of_an_App()
    {
        await StartAsync();
        await InstallAsync("shop", AppOf("one"), TestTimeout.Flag);
        Assert.Equal("one", await MigrationsAsync());
        Assert.Matches("App/.*shop", await InstallAsync("shop", AppOf("broken"), "--timeout 10s", succeeds: false));
        await UntilAsync("kubectl get apps", "shop +Failed +v1");
        await InstallAsync("shop", AppOf("two"), TestTimeout.Flag);
        Assert.Equal("one broken two", await MigrationsAsync());
        Assert.Matches("shop +Released +v2", await RunAsync("kubectl get apps"));
    }

    private (string Kind, string Spec)[] BrokenObjects() =>
    [
        ("Queue", "parent: absent"),
        ("DatabaseServer", $"engine: postgres, version: {PostgresVersion}, image: 'postgres:missing'"),
        ("WorkflowRun", "steps: [{name: a, job: {backoffLimit: 0, template: {spec: {containers: "
            + "[{name: a, image: busybox, command: [sh, -c, 'sleep 2; exit 1']}] } } } }]"),
        ("VolumeBackup", "claim: absent"),
        ("VolumeRestore", "claim: other, backup: absent"),
        ("VolumeMove", "claim: absent, node: machine-2"),
    ];

    private async Task FailAsync((string Kind, string Spec) broken)
    {
        var manifest = $"apiVersion: controlplane.dev/v1\nkind: {broken.Kind}\nmetadata: {{name: bad-postgres}}\n"
            + $"spec: {{{broken.Spec} }}";
        var error = await InstallAsync(broken.Kind.ToLowerInvariant(), manifest, "--timeout 10s", succeeds: false);
        Assert.Matches($"{broken.Kind}/default/bad-postgres|{broken.Kind}/+bad-postgres", error);
    }

    private async Task FixRolloutAsync()
    {
        await InstallAsync("web", WebOf("one"));
        await InstallAsync("web", WebOf("broken"), "--timeout 10s", succeeds: false);
        await UntilAsync(ShowWeb, "^one 2$");
        Assert.Contains("was rolled back", await RunAsync("$CLI status --check", succeeds: false));
        await InstallAsync("web", WebOf("two"));

        const string Apply = "kubectl apply --server-side --field-manager helm -f web.yaml";
        Write("web.yaml", WebOf("broken"));
        await RunAsync(Apply);
        await RunAsync($"kubectl wait --for condition=RolledBack deployment/web {TestTimeout.Flag}");
        Write("web.yaml", WebOf("three"));
        await RunAsync($"{Apply}; kubectl rollout status deployment/web");
    }

    private async Task BackUpBeforeUpgradeAsync()
    {
        await RunAsync("""
            kubectl create serviceaccount deployer
            kubectl create role backups --verb get,list,watch --resource volumebackups
            kubectl create rolebinding backups --role backups --serviceaccount default:deployer
            """);
        var hooks = Regex.Match(Repository.Read(Guide), "(?s)```yaml\n(.*?)```").Groups[1].Value;
        hooks = Regex.Replace(hooks, "image: .*", "image: kubectl");
        await InstallAsync("hooks", hooks);
        await InstallAsync("hooks", hooks);
        Assert.Equal("Succeeded", await RunAsync("kubectl get volumebackup before-2 -o jsonpath={.status.phase}"));

        var misspelled = hooks.Replace("claim: files", "claim: flies").Replace("=4m", "=10s");
        Assert.Contains("await-backup", await InstallAsync("hooks", misspelled, succeeds: false));
    }

    private Task<string> InstallAsync(string name, string manifest, string flags = "", bool succeeds = true)
    {
        Write($"{name}/Chart.yaml", $"{{apiVersion: v2, name: {name}, version: 1.0.0}}");
        Write($"{name}/templates/all.yaml", manifest);
        return RunAsync($"helm upgrade --install {name} ./{name} --wait {flags}", succeeds);
    }
}
