using System.Text.RegularExpressions;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.CommandLine;

/// <summary>
/// Runs the <c>console</c> blocks of the manual's tutorials. The <c>sh</c> block that builds and installs the binary is
/// not run here; <c>.ci/long packages</c> tests that.
/// </summary>
public sealed partial class ManualTests
{
    private const string RunningCluster = """
        ```console
        $ controlplane dev --runtime process
        $ export KUBECONFIG=$PWD/.controlplane/kubeconfig
        ```

        """;

    [SlowFact]
    public Task Getting_started_prints_what_the_page_shows() =>
        RunAsync("docs/getting-started.md", Kubectl.Newest);

    [SlowFact]
    public Task The_shared_pool_prints_what_the_page_shows() => RunAsync("docs/guides/frameworks.md", Kubectl.Newest);

    [SlowFact]
    public Task Workflows_print_what_the_page_shows() => RunAsync("docs/guides/workflows.md", Kubectl.Newest);

    [SlowFact]
    public Task Deploying_prints_what_the_page_shows() => DeployAsync("docs/guides/deploy.md");

    [SlowFact]
    public Task The_readme_deploys_an_app_and_runs_a_job() =>
        DeployAsync("README.md", edit: page => $"```console\n$ controlplane dev\n```\n{page}");

    [SlowFact]
    public Task The_registry_prints_what_the_page_shows()
    {
        Assert.SkipWhen(TestImage.FindBinary("skopeo") is null, "skopeo is not installed");
        return RunAsync("docs/guides/images.md", Kubectl.Newest,
            (scratch, _) => BusyBoxImage.Build().Save(scratch["busybox.tar"], "busybox:latest"));
    }

    [SlowFact]
    public Task Users_are_added_and_revoked_as_the_page_shows() =>
        RunAsync("docs/guides/users.md", Kubectl.Newest, edit: page => RunningCluster + page);

    [SlowFact]
    public Task Permissions_are_granted_as_the_page_shows() =>
        RunAsync("docs/guides/permissions.md", Kubectl.Newest, edit: page => RunningCluster + page);

    [SlowFact]
    public Task A_directory_stays_in_step_as_the_page_shows() =>
        RunAsync("docs/guides/manifests.md", Kubectl.Newest, edit: page => RunningCluster + page);

    [SlowFact]
    public Task Queues_get_the_shares_that_the_page_shows() => RunAsync("docs/guides/queues.md", Kubectl.Newest);

    // PluginTests covers the same workflow in .ci/run.
    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "plugins")]
    public Task The_first_plug_in_runs_as_the_page_shows()
    {
        var port = Scratch.FreePorts(1)[0];
        return RunAsync("docs/guides/plugins.md", Kubectl.Newest,
            (_, environment) => environment["DOTNET_USE_POLLING_FILE_WATCHER"] = "1",
            page => page.Replace("8090", $"{port}").Replace("  html: Hello", $"  html: Hello\n  port: {port}")
                .Replace("$ dotnet watch run website.cs", "$ dotnet watch run website.cs &"));
    }

    // It opens a fixed port on the node's address, so .ci/long.d/ingress gives it a network namespace.
    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "ingress")]
    public Task The_ingress_guide_prints_what_the_page_shows() => RunAsync("docs/guides/ingress.md", Kubectl.Newest);

    // The first command starts a server, and at most one other ends with an ampersand.
    internal static async Task RunAsync(
        string page, string version, Action<Scratch, Dictionary<string, string>>? prepare = null,
        Func<string, string>? edit = null)
    {
        var ports = Scratch.FreePorts(2);
        var text = Repository.Read(page).Replace(":8000", $":{ports[0]}").Replace(":8443", $":{ports[1]}");
        var steps = ConsoleBlock().Matches(edit?.Invoke(text) ?? text)
            .SelectMany(block => Prompt().Split(block.Groups["text"].Value).Skip(1))
            .Select(ParseStep).ToList();
        Assert.Contains(steps, step => step.Output.Length > 0);

        using var scratch = new Scratch();
        var kubectl = await Kubectl.FindAsync(version, kubeconfig: "", scratch);
        Directory.CreateDirectory(scratch["bin"]);
        Directory.CreateDirectory(scratch["home"]);
        File.CreateSymbolicLink(scratch["bin/kubectl"], kubectl.BinaryPath);
        File.CreateSymbolicLink(scratch["bin/controlplane"], BinaryProcess.BinaryPath);
        Directory.CreateSymbolicLink(scratch["manifests"], Path.Combine(Repository.Root, "manifests"));
        Directory.CreateSymbolicLink(scratch["samples"], Path.Combine(Repository.Root, "samples"));
        var environment = new Dictionary<string, string>
        {
            ["PATH"] = $"{scratch["bin"]}:{Environment.GetEnvironmentVariable("PATH")}",
            ["HOME"] = scratch["home"],
            // Override the inherited values, so that only the page's commands select the cluster and the runtime.
            ["KUBECONFIG"] = "",
            ["no_proxy"] = "*",
            ["CONTROLPLANE_RUNTIME"] = "",
        };

        prepare?.Invoke(scratch, environment);

        // The default ports may be in use.
        var ingress = steps[0].Command.StartsWith("controlplane dev")
            ? $"--ingress-listen 127.0.0.1:{ports[0]} --ingress-tls-listen 127.0.0.1:{ports[1]}"
            : "";
        await using var dev = BinaryProcess.Start("bash", scratch.DirectoryPath, environment,
            ["-c", $"exec {steps[0].Command} --listen 127.0.0.1:0 --dashboard-listen 127.0.0.1:0 {ingress}"]);
        await dev.WaitForLineAsync("Dashboard: ");
        AssertPrints(steps[0].Command, steps[0].Output, dev.Output);

        // Each command gets its own shell, which passes its exports on in a file.
        await File.WriteAllTextAsync(scratch["exports"], "");
        BinaryProcess? background = null;
        try
        {
            foreach (var (command, output) in steps.Skip(1))
            {
                if (command.EndsWith('&'))
                {
                    File.Copy(scratch["exports"], scratch["background"]);
                    background = BinaryProcess.Start(
                        "bash", scratch.DirectoryPath, environment, ["-c", $". ./background; exec {command[..^1]}"]);
                    foreach (var line in output) await background.WaitForLineAsync(line);
                    continue;
                }

                var isPolled = ShowsLaterState(command);
                var withTimeout = command.Replace("kubectl wait ", $"kubectl wait {TestTimeout.Flag} ");
                var script = $". ./exports; trap 'export -p >exports' EXIT; {withTimeout}";
                var finished = await Eventually.BecomesAsync(
                    () => BinaryProcess.RunAsync(
                        "bash", scratch.DirectoryPath, environment, ["-euo", "pipefail", "-c", script]),
                    result => !isPolled || MissingLine(output, result.Output) is null);
                var isDenied = command.StartsWith("kubectl auth can-i ") && output is ["no"];
                Assert.True(finished.ExitCode == (isDenied ? 1 : 0), $"{command}: {finished}");
                AssertPrints(command, output, finished.Output);
            }
        }
        finally
        {
            // `dotnet watch` leaves its child running when it is killed.
            background?.KillTree();
            if (background is not null) await background.DisposeAsync();
        }

        dev.Interrupt();
        Assert.Equal(0, await dev.WaitForExitAsync());
    }

    private static async Task DeployAsync(string page, Func<string, string>? edit = null)
    {
        using var hub = new FakeRegistry();
        hub.Add("library/busybox", BusyBoxImage.Build());
        var (server, address) = await hub.ServeAsync();
        await using var serving = server;
        await RunAsync(page, Kubectl.Newest,
            (_, environment) => environment["CONTROLPLANE_REGISTRIES"] = $"docker.io=http://{address}", edit);
    }

    // Controllers reach a state after the previous command has returned, and a running pod may not have printed yet.
    // The log of a Job that has ended must be complete at once.
    private static bool ShowsLaterState(string command) =>
        command.StartsWith("kubectl get ") || command.StartsWith("curl http://127.0.0.1:")
        || RunningPodLogs().IsMatch(command);

    // A command is one line without its comment, or extends to the end of its here-document.
    private static (string Command, string[] Output) ParseStep(string step)
    {
        var lines = step.Split('\n', StringSplitOptions.RemoveEmptyEntries);
        lines[0] = lines[0].Split("  # ")[0].TrimEnd();
        var count = lines[0].EndsWith("<<EOF") ? Array.IndexOf(lines, "EOF") + 1 : 1;
        return (string.Join('\n', lines[..count]), lines[count..]);
    }

    private static void AssertPrints(string command, string[] expected, string actual)
    {
        var missing = MissingLine(expected, actual);
        Assert.True(missing is null, $"`{command}` did not print \"{missing}\", but:\n{actual}");
    }

    // An ellipsis matches any text. Ports and column widths may differ.
    private static string? MissingLine(string[] expected, string actual)
    {
        var lines = actual.Split('\n').Select(Normalize).ToList();
        return expected.FirstOrDefault(line =>
            !lines.Exists(printed => Regex.IsMatch(printed, $"^{Regex.Escape(Normalize(line)).Replace("…", ".*")}$")));

        static string Normalize(string line) =>
            LoopbackAddress().Replace(string.Join(' ', line.Split(' ', StringSplitOptions.RemoveEmptyEntries)), "HOST");
    }

    [GeneratedRegex("^```console\n(?<text>.*?)^```", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex ConsoleBlock();

    [GeneratedRegex(@"^\$ ", RegexOptions.Multiline)]
    private static partial Regex Prompt();

    [GeneratedRegex(@"^kubectl (-n \S+ )?logs (deployment/|daemonset/|-l \S+=)")]
    private static partial Regex RunningPodLogs();

    [GeneratedRegex(@"127\.0\.0\.1:\d+")]
    private static partial Regex LoopbackAddress();
}
