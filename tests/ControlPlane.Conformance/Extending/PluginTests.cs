using ControlPlane.Harness;

namespace ControlPlane.Conformance.Extending;

/// <summary>The plug-in author's workflow, from scaffolding to a code change.</summary>
public sealed class PluginTests(DevServer server) : IClassFixture<DevServer>
{
    private readonly int _port = Scratch.FreePorts(1)[0];

    [SlowFact]
    public async Task A_new_plugin_installs_its_CRD_and_reloads_on_code_changes()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "the site mounts its page, which needs root");
        Assert.SkipUnless(File.Exists("/usr/bin/python3"), "python3, which serves the site, is not installed");
        Assert.SkipUnless(File.Exists("/usr/bin/curl"), "curl is not installed");
        var directory = Path.Combine(server.Scratch.DirectoryPath, "author");
        var written = await BinaryProcess.RunAsync(
            BinaryProcess.BinaryPath, directory, null, ["plugin", "new", "website"]);
        Assert.Contains("website.cs written", written.Output);
        var environment = new Dictionary<string, string>
        {
            ["KUBECONFIG"] = server.KubeConfig,
            ["DOTNET_CLI_TELEMETRY_OPTOUT"] = "1",
            // Poll for changes, because a busy host may have run out of inotify watches.
            ["DOTNET_USE_POLLING_FILE_WATCHER"] = "1",
        };
        await using var plugin = BinaryProcess.Start("dotnet", directory, environment, ["watch", "run", "website.cs"]);
        try
        {
            await plugin.WaitForLineAsync("Website installed; watching");

            var site = "{apiVersion: example.dev/v1, kind: Website, metadata: {name: hello}, "
                + $"spec: {{html: Good day, port: {_port}}} }}";
            await RunAsync(site, "apply", "-f", "-");
            Assert.Contains("<h1>Good day</h1>", await PageAsync("Good day"));
            Assert.Matches($@"NAME\s+PORT\s+READY\s+AGE\nhello\s+{_port}", await RunAsync(null, "get", "websites"));

            var file = Path.Combine(directory, "website.cs");
            await File.WriteAllTextAsync(file, (await File.ReadAllTextAsync(file)).Replace("<h1>", "<h1>New: "));
            Assert.Contains("<h1>New: Good day</h1>", await PageAsync("New: "));
        }
        finally
        {
            // `dotnet watch` leaves its child running when it is killed.
            plugin.KillTree();
        }

        await RunAsync(null, "plugin", "add", Path.Combine(directory, "website.cs"));
        await Eventually.BecomesAsync(() => RunAsync(null, "plugin", "list"), list => list.Contains("Running"));
    }

    private Task<string> PageAsync(string wanted) => Eventually.BecomesAsync(
        async () => (await BinaryProcess.RunAsync(
            "curl", server.Scratch.DirectoryPath, null, ["-s", "--noproxy", "*", $"http://127.0.0.1:{_port}"])).Output,
        text => text.Contains(wanted));

    private async Task<string> RunAsync(string? input, params string[] arguments)
    {
        var result = await BinaryProcess.RunAsync(
            BinaryProcess.BinaryPath, server.Scratch.DirectoryPath, null, [.. arguments,
                "--kubeconfig", server.KubeConfig], input);
        Assert.True(result.ExitCode == 0, $"{result}\nThe server said:\n{server.Process.Output}");
        return result.Output;
    }
}
