using System.Text.Json.Nodes;
using ControlPlane.Cli.Plugins;
using ControlPlane.Conformance.Extending;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Differential;

/// <summary>Runs the sample plug-ins, unchanged, against a real kube-apiserver.</summary>
public sealed class PluginOnKubernetesTests(SharedServers servers) : IClassFixture<SharedServers>, IDisposable
{
    private readonly Scratch _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [SlowFact]
    public async Task An_operator_of_a_foreign_CRD_keeps_its_call_results_when_it_is_killed()
    {
        var kubeconfig = await BuildAsync("database");
        await using var scenario = new DatabaseScenario();
        var environment = new Dictionary<string, string>
        {
            ["DATABASE_SERVICE"] = await scenario.StartServiceAsync(),
            ["CONTROLPLANE_PLUGIN_STATE"] = _scratch.DirectoryPath,
            ["no_proxy"] = "127.0.0.1",
        };
        var plugin = Start("database", kubeconfig, environment);
        using var cluster = new JsonCluster(kubeconfig);
        try
        {
            await plugin.WaitForLineAsync("waiting for the CRD databases.db.example.org: it does not exist");
            await scenario.RunAsync(cluster, async () =>
            {
                plugin.KillHard();
                await plugin.DisposeAsync();
                plugin = Start("database", kubeconfig, environment);
            });
            await cluster.DeleteAsync($"{DatabaseScenario.Databases}/first");
            await cluster.UntilAsync($"{DatabaseScenario.Databases}/first", found => found is null);
            await cluster.DeleteAsync($"{DatabaseScenario.Definitions}/databases.db.example.org");
        }
        finally
        {
            TestContext.Current.TestOutputHelper?.WriteLine(plugin.Output);
            await plugin.DisposeAsync();
        }
    }

    [SlowFact]
    public async Task A_plugin_installs_its_CRD_and_applies_and_migrates_its_children()
    {
        const string Sites = "/apis/example.dev/v1/namespaces/default/websites";
        const string Server = "/apis/apps/v1/namespaces/default/deployments/hello";
        var kubeconfig = await BuildAsync("website");
        await using var plugin = Start("website", kubeconfig, null);
        using var cluster = new JsonCluster(kubeconfig);
        await plugin.WaitForLineAsync("Website installed; watching");
        await cluster.CreateAsync(
            Sites, "{apiVersion: example.dev/v1, kind: Website, metadata: {name: hello}, spec: {html: one}}");
        await cluster.UntilAsync($"{Sites}/hello", site => site.Flag("status", "ready") == false);
        Assert.True(IsOnlyApplied(await cluster.FindAsync(Server)));

        // Without managedFields it is what an earlier release left behind.
        await cluster.PatchAsync(Server, "{metadata: {managedFields: [{}]}, spec: {replicas: 7}}");
        await cluster.UntilAsync(Server, IsOnlyApplied);
        await cluster.PatchAsync($"{Sites}/hello", "spec: {html: two, port: 8091}");
        var server = await cluster.UntilAsync(
            Server, found => found.Text("spec", "template", "metadata", "annotations", "page") == "<h1>two</h1>");
        Assert.Equal(7, server.Number("spec", "replicas"));
        var container = server.Items("spec", "template", "spec", "containers").Single();
        Assert.Equal(8091, container.Items("ports").Single().Number("containerPort"));
        Assert.DoesNotContain("warning", plugin.Output);
        await cluster.DeleteAsync($"{DatabaseScenario.Definitions}/websites.example.dev");
    }

    private static bool IsOnlyApplied(JsonObject? deployment) =>
        deployment.Items("metadata", "managedFields").ToList() is [var entry]
        && (entry.Text("manager"), entry.Text("operation")) == ("website-controller", "Apply")
        && entry.At("fieldsV1", "f:spec", "f:replicas") is null;

    // Returns the kubeconfig of kube-apiserver.
    private async Task<string> BuildAsync(string sample)
    {
        await servers.Pair.StartAsync();
        File.Copy(Path.Combine(AppContext.BaseDirectory, $"{sample}.cs"), _scratch[$"{sample}.cs"]);
        await PluginPackage.UnpackAsync(TestContext.Current.CancellationToken);
        var built = await BinaryProcess.RunAsync(
            "dotnet", _scratch.DirectoryPath, null, ["publish", $"{sample}.cs", "-o", "out"]);
        Assert.True(built.ExitCode == 0, built.ToString());
        return servers.Pair.WriteRealKubeConfig();
    }

    private BinaryProcess Start(string sample, string kubeconfig, Dictionary<string, string>? environment) =>
        BinaryProcess.Start(
            "dotnet", _scratch.DirectoryPath, environment, [_scratch[$"out/{sample}.dll"], "--kubeconfig", kubeconfig]);
}
