using System.Text.RegularExpressions;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;
using ControlPlane.Tests.Agent.Images;
using ControlPlane.Tests.Architecture;

namespace ControlPlane.Conformance;

/// <summary>
/// Runs the <c>console</c> blocks of the manual's tutorials. The <c>sh</c> block that builds and installs the binary is
/// not run here; <c>.ci/long packages</c> tests that.
/// </summary>
public sealed partial class ManualTests
{
    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(120);

    [Theory]
    [MemberData(nameof(Kubectl.NewestAndOldestSlowly), MemberType = typeof(Kubectl))]
    public Task Getting_started_prints_what_the_page_shows(string version) =>
        RunAsync("docs/getting-started.md", version);

    [SlowFact(budgetSeconds: 300)]
    public Task The_shared_pool_prints_what_the_page_shows() => RunAsync("docs/guides/frameworks.md", Kubectl.Newest);

    [SlowFact(budgetSeconds: 180)]
    public Task Imported_files_run_as_the_page_shows() => RunAsync("docs/guides/migrating.md", Kubectl.Newest);

    [SlowFact(budgetSeconds: 180)]
    public Task Workflows_print_what_the_page_shows() => RunAsync("docs/guides/workflows.md", Kubectl.Newest);

    [SlowFact(budgetSeconds: 180)]
    public async Task Deploying_prints_what_the_page_shows()
    {
        using var hub = new FakeRegistry();
        hub.Add("library/busybox", BusyBoxImage.Build());
        var (server, address) = await hub.ServeAsync();
        await using var serving = server;
        await RunAsync("docs/guides/deploy.md", Kubectl.Newest,
            (_, environment) => environment["CONTROLPLANE_REGISTRIES"] = $"docker.io=http://{address}");
    }

    [SlowFact(budgetSeconds: 120)]
    public Task The_registry_prints_what_the_page_shows()
    {
        Assert.SkipWhen(TestImage.FindBinary("skopeo") is null, "skopeo is not installed");
        return RunAsync("docs/guides/registry.md", Kubectl.Newest,
            (scratch, _) => BusyBoxImage.Build().Save(scratch["busybox.tar"], "busybox:latest"));
    }

    // It opens a fixed port on the node's address, so .ci/long.d/ingress gives it a network namespace.
    [SlowFact(budgetSeconds: 180)]
    [Trait("Suite", "Long")]
    [Trait("Part", "ingress")]
    public Task The_ingress_guide_prints_what_the_page_shows() => RunAsync("docs/guides/ingress.md", Kubectl.Newest);

    // The first command starts a server, and at most one other ends with an ampersand.
    private static async Task RunAsync(
        string page, string version, Action<Scratch, Dictionary<string, string>>? prepare = null)
    {
        var ports = Scratch.FreePorts(2);
        var text = Repository.Read(page).Replace(":8000", $":{ports[0]}").Replace(":8443", $":{ports[1]}");
        var steps = ConsoleBlock().Matches(text)
            .SelectMany(block => Prompt().Split(block.Groups["text"].Value).Skip(1))
            .Select(step => step.Split('\n', StringSplitOptions.RemoveEmptyEntries))
            .Select(lines => (Command: lines[0], Output: lines[1..])).ToList();
        Assert.Contains(steps, step => step.Command.StartsWith("kubectl ") && step.Output.Length > 0);

        using var scratch = new Scratch();
        var kubectl = await Kubectl.FindAsync(version, kubeconfig: "", scratch);
        Directory.CreateDirectory(scratch["bin"]);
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
        await dev.WaitForLineAsync("Dashboard: ", Deadline);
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
                    continue;
                }

                var finished = await BinaryProcess.RunAsync("bash", scratch.DirectoryPath, environment,
                    ["-euo", "pipefail", "-c", $". ./exports; trap 'export -p >exports' EXIT; {command}"], Deadline);
                Assert.True(finished.ExitCode == 0, $"{command}: {finished}");
                AssertPrints(command, output, finished.Output);
            }
        }
        finally
        {
            if (background is not null) await background.DisposeAsync();
        }

        dev.Interrupt();
        Assert.Equal(0, await dev.WaitForExitAsync(Deadline));
    }

    // An ellipsis matches any text. Ports and column widths may differ.
    private static void AssertPrints(string command, string[] expected, string actual)
    {
        var lines = actual.Split('\n').Select(Normalize).ToList();
        foreach (var line in expected)
        {
            var pattern = $"^{Regex.Escape(Normalize(line)).Replace("…", ".*")}$";
            Assert.True(lines.Exists(printed => Regex.IsMatch(printed, pattern)),
                $"`{command}` did not print \"{line}\", but:\n{actual}");
        }

        static string Normalize(string line) =>
            LoopbackAddress().Replace(string.Join(' ', line.Split(' ', StringSplitOptions.RemoveEmptyEntries)), "HOST");
    }

    [GeneratedRegex("^```console\n(?<text>.*?)^```", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex ConsoleBlock();

    [GeneratedRegex(@"^\$ ", RegexOptions.Multiline)]
    private static partial Regex Prompt();

    [GeneratedRegex(@"127\.0\.0\.1:\d+")]
    private static partial Regex LoopbackAddress();
}
