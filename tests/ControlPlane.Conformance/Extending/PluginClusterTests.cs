using System.Diagnostics;
using System.Text.Json.Nodes;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Extending;

/// <summary>Operates plug-ins on a cluster of three servers.</summary>
public sealed class PluginClusterTests : IDisposable
{
    private readonly Scratch _scratch = new();
    private string _kubeconfig = "";

    public void Dispose() => _scratch.Dispose();

    [SlowFact]
    public async Task A_plugin_has_its_own_identity_and_admits_and_logs_through_every_server()
    {
        await using var servers = await ServerGroup.StartWithSteadyLeaderAsync(_scratch, 3);
        var leader = await servers.LeaderAsync();
        var follower = (leader + 1) % 3;
        _kubeconfig = servers.KubeConfig(follower);
        File.Copy(Path.Combine(AppContext.BaseDirectory, "gate.cs"), _scratch["gate.cs"]);
        Assert.Matches(@"configmaps +get, list, watch, create", await RunAsync("plugin", "add", "gate.cs"));

        // Admission, through a server on which the plug-in does not run.
        await AdmittedAsync("a", $"{{width: 2, directory: '{_scratch[$"s{leader}/pki"]}'}}");
        Assert.Equal("gray", (await GetAsync("gate", "a"))["spec"]!["color"]!.ToString());
        await Eventually.BecomesAsync(
            () => ApplyAsync("a", "{width: 1}"), result => result.Error.Contains("must not shrink"));

        var facts = await FactsAsync("a");
        if (Environment.IsPrivilegedProcess)
        {
            Assert.InRange(int.Parse(facts["uid"]), 60706, 61183);
            Assert.Equal(
                ("", "0000000000000000", "False"), (facts["groups"], facts["capabilities"], facts["seesDirectory"]));
        }

        await AdmittedAsync("undeclared", "{width: 1, undeclared: true}");
        await PrintsAsync("add .Owns<Secret>() to the Interest of plug-in gate", "plugin", "logs", "gate");
        await RunAsync("delete", "gate", "undeclared");

        using (var process = Process.GetProcessById(int.Parse(facts["pid"]))) process.Kill();
        Assert.Contains("reconciling a\n", await PrintsAsync("exited with code 137", "plugin", "logs", "gate"));

        await using var follow = BinaryProcess.Start(
            _scratch.DirectoryPath, "plugin", "logs", "-f", "gate", "--kubeconfig", _kubeconfig);
        await follow.WaitForLineAsync("exited with code 137");
        await servers.KillAsync(leader);
        await AdmittedAsync("b", "{width: 1}");
        await follow.WaitForLineAsync("reconciling b");
        Assert.Single(follow.Output.Split('\n'), line => line.Contains("exited with code 137"));
        Assert.Matches(@"Validates: +gates\.test\.dev\n", await RunAsync("plugin", "describe", "gate"));

        var description = await PrintsAsync("gates.test.dev: 2 cached", "plugin", "describe", "gate");
        Assert.Matches(@"Heap: +[\d.]+ [KM]iB of 256 MiB\n", description);

        // A version that would erase a stored field is not installed.
        var source = await File.ReadAllTextAsync(_scratch["gate.cs"]);
        await File.WriteAllTextAsync(
            _scratch["gate.cs"], source.Replace("? Directory", "? Path").Replace("Spec.Directory", "Spec.Path"));
        var rejected = await TryAsync(["plugin", "add", "gate.cs"], null);
        Assert.Contains("gate.test.dev/a -n default: loses spec.directory\n", rejected.Error);
        Assert.Equal(1, rejected.ExitCode);

        await RunAsync("plugin", "remove", "gate");
        Assert.Equal(0, await follow.WaitForExitAsync());
        await Eventually.BecomesAsync(
            () => RunAsync("get", "secrets,serviceaccounts,clusterroles,clusterrolebindings,"
                + "validatingwebhookconfigurations,mutatingwebhookconfigurations", "-n", "kube-system"),
            text => !text.Contains("plugin.gate"));
        Assert.Equal(0, (await ApplyAsync("a", "{width: 1}")).ExitCode);
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "plugins")]
    public async Task A_plugin_admits_under_dotnet_run_rolls_back_and_gets_a_new_token()
    {
        await using var servers = await ServerGroup.StartAsync(_scratch, 1);
        _kubeconfig = servers.KubeConfig(0);
        File.Copy(Path.Combine(AppContext.BaseDirectory, "gate.cs"), _scratch["gate.cs"]);
        await RunAsync("plugin", "add", "gate.cs", "--dry-run");
        Assert.Contains("no plug-ins", await RunAsync("plugin", "list"));
        await using (var author = BinaryProcess.Start(
            "dotnet", _scratch.DirectoryPath, null, ["run", "gate.cs", "--", "--kubeconfig", _kubeconfig]))
        {
            try
            {
                await author.WaitForLineAsync("admission is active for Gate");
                await DefaultsToAsync("gray");
            }
            finally
            {
                author.KillTree();
            }
        }

        // The registration of a killed development process blocks nothing.
        Assert.Equal(0, (await ApplyAsync("unreviewed", "{width: 1}")).ExitCode);

        await RunAsync("plugin", "add", "gate.cs", "--env", "COLOR=red");
        await DefaultsToAsync("red");
        Assert.Contains("as revision 2", await RunAsync("plugin", "add", "gate.cs", "--env", "COLOR=blue"));
        await DefaultsToAsync("blue");
        Assert.Contains("to revision 1, which is now revision 3", await RunAsync("plugin", "rollback", "gate"));
        await DefaultsToAsync("red");

        // Deleting the account revokes the token. The leader restores both, without a restart.
        await AdmittedAsync("before", "{width: 1}");
        var pid = (await FactsAsync("before"))["pid"];
        await RunAsync("delete", "serviceaccount", "plugin.gate", "-n", "kube-system");
        await PrintsAsync("plugin.gate", "get", "serviceaccounts", "-n", "kube-system");
        await AdmittedAsync("after", "{width: 1}");
        Assert.Equal(pid, (await FactsAsync("after"))["pid"]);
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "plugins")]
    public async Task A_new_project_passes_its_test_and_runs_with_a_NuGet_package()
    {
        await using var servers = await ServerGroup.StartAsync(_scratch, 1);
        _kubeconfig = servers.KubeConfig(0);
        await RunAsync("plugin", "new", "web-page", "--project");

        // As in a fresh clone, the package is not unpacked.
        var fresh = new Dictionary<string, string>
        {
            ["NUGET_PACKAGES"] = _scratch["packages"],
            ["PATH"] =
                $"{Path.GetDirectoryName(BinaryProcess.BinaryPath)}:{Environment.GetEnvironmentVariable("PATH")}",
        };
        var tested = await BinaryProcess.RunAsync("dotnet", _scratch["web-page"], fresh, ["test"]);
        Assert.True(tested.ExitCode == 0 && tested.Output.Contains("succeeded: 1"), tested.ToString());

        // Any package that this repository has restored, and a project that is not named like its plug-in.
        var project = await File.ReadAllTextAsync(_scratch["web-page/src/web-page.csproj"]);
        File.Delete(_scratch["web-page/src/web-page.csproj"]);
        await File.WriteAllTextAsync(_scratch["web-page/src/Acme.WebPage.csproj"], project.Replace(
            "<ItemGroup>", "<ItemGroup><PackageReference Include=\"KubernetesClient\" Version=\"21.0.41\" />"));
        await File.WriteAllTextAsync(_scratch["web-page/src/Program.cs"], """
            Console.WriteLine($"loaded {new k8s.Models.ResourceQuantity("1Ki").ToInt32()}");
            return await Plugin.RunAsync(args);
            """);
        await RunAsync("plugin", "add", "web-page");
        Assert.Contains("loaded 1024", await PrintsAsync("WebPage installed", "plugin", "logs", "acme-web-page"));
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "plugins")]
    public async Task A_new_framework_passes_its_test_and_renders_every_frame_through_offers()
    {
        await using var servers = await ServerGroup.StartAsync(_scratch, 1);
        servers.StartAgent(
            0, "--simulated-nodes", "2", "--simulated-capacity", "cpu=1", "--simulated-run-seconds", "1");
        _kubeconfig = servers.KubeConfig(0);
        await RunAsync("plugin", "new", "framework", "--project");
        var tested = await BinaryProcess.RunAsync("dotnet", _scratch["framework"], null, ["test"]);
        Assert.True(tested.ExitCode == 0 && tested.Output.Contains("succeeded: 1"), tested.ToString());

        await RunAsync("plugin", "new", "framework");
        await RunAsync("plugin", "add", "framework.cs");
        await PrintsAsync("Render installed", "plugin", "logs", "framework");
        using var cluster = new JsonCluster(_kubeconfig);
        const string Renders = "/apis/example.dev/v1/namespaces/default/renders";
        await cluster.CreateAsync(
            Renders, "{apiVersion: example.dev/v1, kind: Render, metadata: {name: film}, spec: {frames: 20}}");
        await cluster.UntilAsync($"{Renders}/film", render => (int?)render?["status"]?["done"] == 20);
        await PrintsAsync("Idle", "get", "frameworks");
        Assert.DoesNotContain("rejected", await RunAsync("plugin", "logs", "framework"));
    }

    private Task DefaultsToAsync(string color) => Eventually.BecomesAsync(async () =>
    {
        var name = $"g-{Guid.NewGuid():N}";
        return (await ApplyAsync(name, "{width: 1}")).ExitCode != 0 ? null
            : (await GetAsync("gate", name))["spec"]!["color"]?.ToString();
    }, found => found == color);

    private async Task<Dictionary<string, string>> FactsAsync(string name)
    {
        await PrintsAsync($"\n{name} ", "get", "configmaps");
        return (await GetAsync("configmap", name))["data"]!.AsObject()
            .ToDictionary(pair => pair.Key, pair => pair.Value!.ToString());
    }

    private Task AdmittedAsync(string name, string spec) =>
        Eventually.BecomesAsync(() => ApplyAsync(name, spec), result => result.ExitCode == 0);

    private Task<Finished> ApplyAsync(string name, string spec) => TryAsync(
        ["apply", "-f", "-"], $"{{apiVersion: test.dev/v1, kind: Gate, metadata: {{name: {name}}}, spec: {spec}}}");

    private async Task<JsonNode> GetAsync(string resource, string name) =>
        JsonNode.Parse(await RunAsync("get", resource, name, "-o", "json"))!;

    private Task<string> PrintsAsync(string text, params string[] arguments) =>
        Eventually.BecomesAsync(() => RunAsync(arguments), output => output.Contains(text));

    private async Task<string> RunAsync(params string[] arguments)
    {
        var result = await TryAsync(arguments, null);
        Assert.True(result.ExitCode == 0, result.ToString());
        return result.Output;
    }

    private Task<Finished> TryAsync(string[] arguments, string? input) => BinaryProcess.RunAsync(
        BinaryProcess.BinaryPath, _scratch.DirectoryPath,
        new Dictionary<string, string> { ["KUBECONFIG"] = _kubeconfig }, arguments, input);
}
