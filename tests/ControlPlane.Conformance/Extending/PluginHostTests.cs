using ControlPlane.Harness;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Conformance.Extending;

/// <summary>Runs plug-ins on a server, including one that misbehaves in every way.</summary>
public sealed class PluginHostTests(DevServer server) : IClassFixture<DevServer>
{
    [SlowFact]
    public async Task A_misbehaving_plugin_does_not_affect_the_server_or_other_plugins()
    {
        await RunAsync(null, "plugin", "new", "website");
        await RunAsync(null, "plugin", "add", "website.cs");
        File.Copy(Path.Combine(AppContext.BaseDirectory, "mischief.cs"), server.Scratch["mischief.cs"]);
        await RunAsync(null, "plugin", "add", "mischief.cs");
        await ListedAsync("website", "Running");
        await ListedAsync("mischief", "Running");

        await DoAsync("Throw", "thrown on purpose");
        await FindsTheThrowingLineAsync();
        await SurvivesCrashingUpdatesAsync();
        await DoAsync("Hang", "has not returned in");
        await DoAsync("Leak", "memory");
        await DoAsync("Overflow", "overflow");
        await DoAsync("Flood", "");

        await RunAsync(null, "plugin", "remove", "mischief");
        Assert.DoesNotContain("mischief", await RunAsync(null, "plugin", "list"));
        await AppearsAsync("Website", "example.dev/v1", "{html: after all}", "last");
    }

    [SlowFact]
    public async Task The_sample_with_external_calls_plans_its_backups()
    {
        File.Copy(Path.Combine(AppContext.BaseDirectory, "nightly-backup.cs"), server.Scratch["nightly-backup.cs"]);
        await RunAsync(null, "plugin", "new", "website");
        await RunAsync(null, "plugin", "add", "nightly-backup.cs");
        await ListedAsync("nightly-backup", "Running");
        await ApplyAsync("NightlyBackup", "example.dev/v1", "{target: localhost, folder: /etc}", "etc");
        var job = await Eventually.BecomesAsync(
            () => RunAsync(null, "get", "cronjobs", "-o", "yaml"), text => text.Contains("name: etc\n"));
        Assert.Contains("schedule: 0 3 * * *", job);
        Assert.Matches(@"value: (127\.0\.0\.1|'?::1'?)\n", job);
        await Eventually.BecomesAsync(() => RunAsync(null, "get", "clusterrole", "view", "-o", "yaml"),
            text => text.Contains("nightlybackups"));
        await RunAsync(null, "plugin", "remove", "nightly-backup");
    }

    [SlowFact]
    public async Task The_scaler_sample_follows_a_queue_with_only_the_right_to_scale()
    {
        var length = 25;
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        await using var queue = builder.Build();
        queue.MapGet("/", () => $"{Volatile.Read(ref length)}");
        await queue.StartAsync();
        await ApplyAsync("Deployment", "apps/v1", "{selector: {matchLabels: {a: b}}, template: {metadata: {labels: "
            + "{a: b}}, spec: {nodeSelector: {a: b}, containers: [{name: c, image: i}]}}}", "workers");

        File.Copy(Path.Combine(AppContext.BaseDirectory, "scaler.cs"), server.Scratch["scaler.cs"]);
        var added = await RunAsync(null, "plugin", "add", "scaler.cs", "--env", $"QUEUE_URL={queue.Urls.Single()}/");
        Assert.Matches(@"deployments\.apps +get, list, watch\n +deployments\.apps/scale +patch\n", added);
        Assert.Contains("The role edit may write scalers.example.dev", added);
        await ApplyAsync("Scaler", "example.dev/v1", "{deployment: workers, queue: mail}", "workers");
        await PrintsAsync("0/3", "get", "deployment", "workers");
        Volatile.Write(ref length, 0);
        await PrintsAsync("0/0", "get", "deployment", "workers");
        await PrintsAsync("scalers", "get", "clusterrole", "edit", "-o", "yaml");
        await RunAsync(null, "plugin", "remove", "scaler");
    }

    private async Task FindsTheThrowingLineAsync()
    {
        var source = File.ReadAllLines(server.Scratch["mischief.cs"]);
        var line = Array.FindIndex(source, text => text.Contains("thrown on purpose")) + 1;
        await PrintsAsync($"mischief.cs:line {line}\n", "plugin", "logs", "mischief");
        await PrintsAsync($"InvalidOperationException at mischief.cs:{line}: thrown on purpose", "get", "events");
    }

    private async Task SurvivesCrashingUpdatesAsync()
    {
        var directory = server.Scratch.DirectoryPath;
        var added = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath, directory, null,
            ["plugin", "add", "mischief.cs", "--env", "KEY_FILE=key.txt", "--kubeconfig", server.KubeConfig]);
        Assert.True(added.ExitCode == 1 && added.Output.Contains("mischief runs revision 3"), $"{added}");
        Assert.Matches(@"(?s)FileNotFoundException.*mischief\.cs:line.*revision 1 was restored", added.Error);

        // The previous revision is now the one that crashes.
        await using var killed =
            BinaryProcess.Start(directory, "plugin", "rollback", "mischief", "--kubeconfig", server.KubeConfig);
        await killed.WaitForLineAsync("now revision 4");
        killed.KillTree();
        await PrintsAsync("5 (current)", "plugin", "describe", "mischief");
        await AppearsAsync("Mischief", "test.dev/v1", "{deed: Work}", "restored");
    }

    private Task PrintsAsync(string text, params string[] arguments) =>
        Eventually.BecomesAsync(() => RunAsync(null, arguments), output => output.Contains(text));

    private async Task DoAsync(string deed, string expected)
    {
        var name = deed.ToLowerInvariant();
        await ApplyAsync("Mischief", "test.dev/v1", $"{{deed: {deed}}}", name);
        await ListedAsync("mischief", expected);
        if (deed == "Hang") await PrintsAsync("plugin/mischief ", "status");
        // The other plug-in and the server keep working.
        await AppearsAsync("Website", "example.dev/v1", "{html: x}", $"beside-{name}");
        await RunAsync(null, "delete", "mischief", name);
        await AppearsAsync("Mischief", "test.dev/v1", "{deed: Work}", $"after-{name}");
    }

    /// <summary>Applies an object as soon as its plug-in has installed the CRD.</summary>
    private Task ApplyAsync(string kind, string apiVersion, string spec, string name) => Eventually.BecomesAsync(
        () => BinaryProcess.RunAsync(
            BinaryProcess.BinaryPath, server.Scratch.DirectoryPath, null,
            ["apply", "-f", "-", "--kubeconfig", server.KubeConfig],
            $"{{apiVersion: {apiVersion}, kind: {kind}, metadata: {{name: {name}}}, spec: {spec}}}"),
        result => result.ExitCode == 0);

    /// <summary>Creates an object and waits for the ConfigMap that its plug-in creates for it.</summary>
    private async Task AppearsAsync(string kind, string apiVersion, string spec, string name)
    {
        await ApplyAsync(kind, apiVersion, spec, name);
        await Eventually.BecomesAsync(() => RunAsync(null, "get", "configmaps"), text => text.Contains($"\n{name} "));
    }

    private Task ListedAsync(string name, string text) => Eventually.BecomesAsync(
        () => RunAsync(null, "plugin", "list"),
        list => list.Split('\n')
            .Any(line => line.StartsWith(name) && line.Contains(text, StringComparison.OrdinalIgnoreCase)));

    private async Task<string> RunAsync(string? input, params string[] arguments)
    {
        var result = await BinaryProcess.RunAsync(
            BinaryProcess.BinaryPath, server.Scratch.DirectoryPath,
            new Dictionary<string, string> { ["KUBECONFIG"] = server.KubeConfig }, arguments, input);
        Assert.True(result.ExitCode == 0, $"{result}\nThe server said:\n{server.Process.Output}");
        return result.Output;
    }
}
