using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Extending;

/// <summary>Replaces plug-ins that have objects and children, also with builds of the previous release.</summary>
[Trait("Suite", "Long")]
[Trait("Part", "plugins")]
public sealed class PluginUpgradeTests : IDisposable
{
    private const string Apps = "/apis/test.dev/v1/namespaces/default/apps";
    private const string Core = "/api/v1/namespaces/default";

    private readonly Scratch _scratch = new();
    private string _kubeconfig = "";
    private int _buildCount;

    private static string Current => BinaryProcess.BinaryPath;

    public void Dispose() => _scratch.Dispose();

    [SlowFact]
    public async Task Plugins_of_two_releases_keep_each_others_children_through_upgrade_rollback_and_election()
    {
        var released = Environment.GetEnvironmentVariable("RELEASE_BINARY_a4004e55");
        Assert.SkipWhen(released is null, "RELEASE_BINARY_a4004e55 is not set; run .ci/long plugins");
        await using var servers = await ServerGroup.StartAsync(_scratch, 3);
        var leader = await servers.LeaderAsync();
        _kubeconfig = servers.KubeConfig((leader + 1) % 3);
        using var cluster = new JsonCluster(_kubeconfig);
        Succeeded(await AddAsync(released, "storage", []));
        Succeeded(await AddAsync(Current, "settings", []));
        await CreateAppAsync(cluster, "{round: r0}");
        var round = 0;
        await ReconciledAsync("first", "first");
        var uids = await UidsAsync();

        Succeeded(await AddAsync(Current, "settings", [("first", "second")]));
        await KeptAsync("first", "second");
        Succeeded(await AddAsync(Current, "storage", [("first", "second")]));
        await KeptAsync("second", "second");
        Assert.DoesNotContain("Kept children", await RunAsync("plugin", "describe", "settings"));
        await RunAsync("plugin", "rollback", "storage");
        await KeptAsync("first", "second");
        await RunAsync("plugin", "rollback", "settings");
        await KeptAsync("first", "first");
        await servers.KillAsync(leader);
        await KeptAsync("first", "first");

        // A version that drops a kind leaves its children, and one that drops a child deletes it.
        var dropped = await AddAsync(
            Current, "settings", [(".Owns<PersistentVolumeClaim>()", ""), ("HasClaim = true", "HasClaim = false")]);
        Assert.Contains("persistentvolumeclaim/settings -n default: declared by settings.", Succeeded(dropped).Error);
        Succeeded(await AddAsync(Current, "settings", [("HasClaim = true", "HasClaim = false")]));
        await cluster.UntilAsync($"{Core}/persistentvolumeclaims/settings", claim => claim is null);
        Assert.Equal(uids[..3], (await UidsAsync())[..3]);

        async Task KeptAsync(string storage, string settings)
        {
            // The second round shows that each has reconciled since the other's writes.
            await ReconciledAsync(storage, settings);
            await ReconciledAsync(storage, settings);
            Assert.Equal(uids, await UidsAsync());
        }

        async Task ReconciledAsync(string storage, string settings)
        {
            round++;
            await AdmittedAsync(() => cluster.PatchAsync($"{Apps}/a", $"{{spec: {{round: r{round}}}}}"));
            await cluster.UntilAsync($"{Core}/configmaps/storage", child => Shows(child, storage));
            await cluster.UntilAsync($"{Core}/configmaps/settings", child => Shows(child, settings));
        }

        bool Shows(JsonObject? child, string version) =>
            child.Text("data", "version") == version && child.Text("data", "round") == $"r{round}";

        async Task<string[]> UidsAsync()
        {
            string[] paths =
            [
                "configmaps/storage", "configmaps/settings", "persistentvolumeclaims/storage",
                "persistentvolumeclaims/settings",
            ];
            await cluster.UntilAsync($"{Core}/persistentvolumeclaims/storage", claim => claim is not null);
            if (round == 1) await cluster.UntilAsync($"{Core}/{paths[^1]}", claim => claim is not null);
            var children = await Task.WhenAll(paths.Select(path => cluster.FindAsync($"{Core}/{path}")));
            return [.. children.Select(child =>
                child.Text("metadata", "uid") + child.Text("metadata", "deletionTimestamp"))];
        }
    }

    [SlowFact]
    public async Task A_build_without_a_declaration_does_not_start_until_it_is_added_again()
    {
        await using var servers = await ServerGroup.StartAsync(_scratch, 1);
        _kubeconfig = servers.KubeConfig(0);
        using var cluster = new JsonCluster(_kubeconfig);
        await cluster.CreateAsync("/api/v1/namespaces/kube-system/secrets", """
            metadata: {name: plugin.storage, labels: {controlplane.dev/plugin: storage}}
            type: controlplane.dev/plugin
            stringData: {version: abc, pieces: "1"}
            """);
        const string Cause = "revision 1 was built by release 0.3 or earlier, and cannot run";
        await Eventually.BecomesAsync(() => RunAsync("plugin", "describe", "storage"), text => text.Contains(Cause));
        await Eventually.BecomesAsync(() => TryAsync(Current, "status"), status => status.Output.Contains(Cause));

        Assert.Contains("storage runs revision 2", Succeeded(await AddAsync(Current, "storage", [])).Output);
        Assert.Contains(Cause, (await TryAsync(Current, "plugin", "rollback", "storage")).Error);
    }

    [SlowFact]
    public async Task A_harmful_schema_needs_force_and_its_objects_can_then_be_corrected_and_deleted()
    {
        await using var servers = await ServerGroup.StartAsync(_scratch, 1);
        _kubeconfig = servers.KubeConfig(0);
        using var cluster = new JsonCluster(_kubeconfig);
        Succeeded(await AddAsync(Current, "storage", []));
        await CreateAppAsync(cluster, "{round: r0, size: 1}");
        await cluster.UntilAsync($"{Apps}/a", app => app.Text("status", "round") == "r0");

        var forced = await AddAsync(Current, "storage", [("int? Size", "string? Size")], "--force");
        Assert.Contains("app.test.dev/a -n default: spec.size: Invalid value", Succeeded(forced).Error);
        await AdmittedAsync(() => cluster.PatchAsync($"{Apps}/a", "{spec: {round: r1, size: 2Gi}}"));
        await cluster.UntilAsync($"{Apps}/a", app => app.Text("status", "round") == "r1");

        var rejected = await TryAsync(Current, "plugin", "rollback", "storage");
        Assert.Equal(1, rejected.ExitCode);
        Assert.Contains("app.test.dev/a -n default: spec.size: Invalid value", rejected.Error);
        Assert.Contains("2 (current)", await RunAsync("plugin", "describe", "storage"));
        await RunAsync("plugin", "rollback", "storage", "--force");
        await Eventually.BecomesAsync(() => RunAsync("get", "events"), events => events.Contains("ReconcileFailed"));
        await cluster.DeleteAsync($"{Apps}/a");
        await AdmittedAsync(() => cluster.PatchAsync($"{Apps}/a", "{spec: {size: 2}}"));
        await cluster.UntilAsync($"{Apps}/a", app => app is null);
    }

    [SlowFact]
    public async Task A_plugin_starts_with_a_large_cache_and_names_the_cache_that_exceeds_its_heap()
    {
        await using var servers = await ServerGroup.StartAsync(_scratch, 1);
        _kubeconfig = servers.KubeConfig(0);
        using var cluster = new JsonCluster(_kubeconfig);
        var text = new string('x', 500_000);
        for (var index = 0; index < 180; index++)
        {
            await cluster.CreateAsync(
                $"{Core}/secrets", $"{{metadata: {{name: release-{index}}}, stringData: {{text: {text}}}}}");
        }

        Succeeded(await AddAsync(Current, "storage", []));
        Succeeded(await AddAsync(Current, "settings", []));
        await CreateAppAsync(cluster, "{round: r0}");
        await cluster.UntilAsync($"{Core}/configmaps/settings", child => child is not null);
        Assert.Matches(@"Starts: +1\n", await DescribedAsync(@"Caches: +secrets: \d+ cached, 1\d\d(\.\d)? MiB"));

        Succeeded(await AddAsync(Current, "settings", [], "--heap-limit", "100Mi", "--wait=false"));
        await DescribedAsync(@"MiB of secrets; its heap limit is 100 MiB");
        Succeeded(await AddAsync(Current, "settings", [("<Secret>()", "<Secret>().Where<Secret>(\"app\")")]));
        await DescribedAsync(@"Heap: +[\d.]+ MiB of 100 MiB\n(.|\n)*secrets \(app\): 0 cached");

        Task<string> DescribedAsync(string pattern) => Eventually.BecomesAsync(
            () => RunAsync("plugin", "describe", "settings"), description => Regex.IsMatch(description, pattern));
    }

    private static Finished Succeeded(Finished result)
    {
        Assert.True(result.ExitCode == 0, result.ToString());
        return result;
    }

    private static Task CreateAppAsync(JsonCluster cluster, string spec) => AdmittedAsync(() =>
        cluster.CreateAsync(Apps, $"{{apiVersion: test.dev/v1, kind: App, metadata: {{name: a}}, spec: {spec}}}"));

    // A write is rejected until the plug-in has installed its schema and connected for admission.
    private static Task AdmittedAsync(Func<Task> write) =>
        Eventually.BecomesAsync(() => JsonCluster.RejectionOfAsync(write()), rejection => rejection is null);

    private async Task<Finished> AddAsync(
        string binary, string plugin, (string Old, string New)[] edits, params string[] flags)
    {
        var source = await File.ReadAllTextAsync(Path.Combine(AppContext.BaseDirectory, $"{plugin}.cs"));
        var file = _scratch[$"build-{_buildCount++}/{plugin}.cs"];
        Directory.CreateDirectory(Path.GetDirectoryName(file)!);
        await File.WriteAllTextAsync(file, edits.Aggregate(source, (text, edit) => text.Replace(edit.Old, edit.New)));
        return await TryAsync(binary, ["plugin", "add", file, .. flags]);
    }

    private async Task<string> RunAsync(params string[] arguments) =>
        Succeeded(await TryAsync(Current, arguments)).Output;

    // Each binary unpacks its own package under the same version, so they must not share a cache.
    private Task<Finished> TryAsync(string binary, params string[] arguments) => BinaryProcess.RunAsync(
        binary, _scratch.DirectoryPath,
        new Dictionary<string, string>
        {
            ["KUBECONFIG"] = _kubeconfig,
            ["NUGET_PACKAGES"] = _scratch[binary == Current ? "packages" : "released-packages"],
        },
        arguments);
}
