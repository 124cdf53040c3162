using ControlPlane.Conformance.Differential;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Charts;

/// <summary>Runs unmodified Helm 4 with its defaults, which include server-side apply. Needs python3.</summary>
public sealed class HelmChartTests : IDisposable
{
    private const string Account = "system:serviceaccount:shop:widgets";

    private readonly Scratch _scratch = new();
    private readonly HashSet<string> _hookUids = [];

    [SlowFact]
    public async Task A_chart_with_CRDs_RBAC_hooks_and_webhooks_installs_upgrades_rolls_back_and_uninstalls()
    {
        KubernetesTools.Require("helm");
        await using var cluster = BinaryProcess.Start(_scratch.DirectoryPath, ("dev --runtime process --data data"
            + " --listen 127.0.0.1:0 --dashboard-listen 127.0.0.1:0 --kubeconfig kubeconfig").Split(' '));
        await cluster.WaitForLineAsync("Ready: ");
        var chart = Path.Combine(Repository.Root, "tests/ControlPlane.Conformance/Charts/widgets");
        var release = $"demo {chart} --set port={Scratch.FreePorts(1)[0]}";

        await RunAsync($"helm install {release} --create-namespace");
        await AssertHookRanAsync("red");
        await RunAsync($"kubectl wait apiservice/v1.reports.example.com --for=condition=Available {TestTimeout.Flag}");
        Assert.Equal("red", await CreateWidgetAsync(size: 3));
        Assert.Contains("\"validating.widgets.example.com\" denied the request: the limit is 3", await DenyAsync(4));
        Assert.Equal(
            $"{Account}|system:serviceaccounts:shop",
            await RunAsync($"kubectl get report caller --as={Account} -o jsonpath={{.user}}|{{.groups[1]}}"));

        await RunAsync($"helm upgrade {release},defaultColor=blue,maxSize=5");
        await AssertHookRanAsync("blue");
        Assert.Equal("blue", await CreateWidgetAsync(size: 4));

        await RunAsync("helm rollback demo");
        await AssertHookRanAsync("red");
        Assert.Equal("red", await CreateWidgetAsync(size: 2));
        Assert.Contains("the limit is 3", await DenyAsync(5));

        await RunAsync("helm uninstall demo");
        await AssertHookRanAsync("red");
        Assert.Equal("", await CreateWidgetAsync(size: 9));
        Assert.Equal("", await RunAsync("kubectl get -A -l app.kubernetes.io/managed-by=Helm -o name deployments,"
            + "services,clusterroles,mutatingwebhookconfigurations,validatingwebhookconfigurations,apiservices"));
    }

    public void Dispose() => _scratch.Dispose();

    private static string Widget(int size) =>
        $"apiVersion: example.com/v1\nkind: Widget\nmetadata: {{name: w{size}}}\nspec: {{size: {size}}}";

    // Helm replaces the hook's Job in each operation, and waits for it.
    private async Task AssertHookRanAsync(string color)
    {
        var job = await RunAsync("kubectl get job/migrate -o jsonpath={.metadata.uid},{.status.succeeded},"
            + "{.spec.template.spec.containers[0].command[1]}");
        Assert.EndsWith($",1,{color}", job);
        Assert.True(_hookUids.Add(job.Split(',')[0]), "the hook did not run again");
    }

    /// <returns>The color that the widget was given.</returns>
    private Task<string> CreateWidgetAsync(int size) =>
        RunAsync("kubectl create -f - -o jsonpath={.spec.color}", Widget(size));

    private async Task<string> DenyAsync(int size)
    {
        var result = await BinaryProcess.RunAsync(
            KubernetesTools.Require("kubectl"), _scratch.DirectoryPath, null,
            ["create", "-f", "-", "--kubeconfig=kubeconfig", "--cache-dir=cache"], Widget(size));
        Assert.Equal(1, result.ExitCode);
        return $"{result}";
    }

    private Task<string> RunAsync(string command, string? input = null)
    {
        var words = command.Split(' ');
        return KubernetesTools.RunAsync(
            words[0], _scratch["kubeconfig"], _scratch, [.. words[1..], "-n", "shop"], input);
    }
}
