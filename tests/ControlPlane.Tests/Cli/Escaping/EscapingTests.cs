using System.CommandLine;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Yaml;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Cli.Escaping;

/// <summary>Runs the commands against objects and errors that contain control characters and line breaks.</summary>
public sealed partial class EscapingTests(HostileCluster cluster) : IClassFixture<HostileCluster>
{
    // Each must print the hostile text. FILES is the directory of the fixture.
    private static readonly string[] PrintObjects =
    [
        "get events",
        "get jobs,deployments,nodes,pods,workflowruns -o wide",
        "get jobs,deployments,nodes,pods,workflows,workflowruns,configmaps -o json",
        "get jobs,deployments,nodes,pods,workflows,workflowruns,configmaps -o yaml",
        "describe configmaps", "describe jobs", "describe deployments", "describe nodes", "describe pods",
        "describe workflows", "describe workflowruns", "describe events",
        "explain-pending", "explain-pending -o json",
        "recommend deployment/web --min-history 1s", "recommend deployment/web --min-history 1s -o json",
        "workflow run nightly --follow",
        "workflow backfill nightly --from 2020-01-01 --to 2020-01-01",
        "volume backup data", "volume restore data --backup b", "volume move data",
        "app status -a web", "app list -o json", "app releases -a web",
        "app config get -a web", "app config get KEY -a web",
        "import FILES/marathon.json",
    ];

    // The same, but they run until they are interrupted.
    private static readonly string[] FollowObjects =
        ["get events --watch", "watch events", "watch events -o json", "apply -f FILES/job.yaml --follow"];

    // Each must print the server's error.
    private static readonly string[] PrintErrors =
    [
        "apply -f FILES/job.yaml", "diff -f FILES/job.yaml", "plan -f FILES/job.yaml",
        "get pod/p", "describe pod/p", "delete pod/p", "logs p",
        "doctor", "status", "version", "dashboard", "dashboard token", "token create", "move-leader", "usage",
        "workflow stop r", "workflow retry r", "snapshot save FILES/snapshot",
        "job run true", "job list", "job logs j", "job fetch j", "job retry j", "job cancel j", "job delete j",
        "backup setup", "backup now", "backup disable",
        "backup histories", "backup grant a.b --to a", "backup recover", "backup resume", "volume erase kept-1",
        "deploy FILES --name web --from FILES/image.tar --command serve", "image push FILES/image.tar --name a:b",
        "app abort -a web",
        "app rollback -a web", "app config set A=b -a web", "app config unset A -a web", "app scale web=1 -a web",
        "app logs -a web", "app run true -a web", "app promote --to other -a web", "app destroy -a web --confirm web",
        "app rules -a web", "app password on -a web", "app password off -a web", "app allowlist set ::1 -a web",
        "app allowlist off -a web", "app redirect add a b -a web", "app redirect remove a -a web",
        "app maintenance on -a web", "app maintenance off -a web",
        "app request-log on -a web", "app request-log off -a web",
        "app restart -a web", "app domains list -a web", "app domains add a -a web", "app domains remove a -a web",
        "app prune -a web --keep 1", "app db shell redis -a web", "app db export redis FILES/out -a web",
        "app db import redis FILES/job.yaml -a web", "app db backup redis -a web", "app db restore redis -a web",
        "app db undo redis import -a web", "app db restart redis -a web", "app db close redis -a web",
        "app db rebuild redis b -a web", "app db rotate redis -a web", "app db update redis -a web",
        "app db upgrade redis 9 -a web", "app db image redis -a web",
        "app db destroy redis -a web --confirm web", "app credential -a web",
        "plugin list", "plugin describe web", "plugin logs web", "plugin rollback web", "plugin remove web",
        "user add u --role view --namespace default", "user list", "user revoke u",
        "feature list", "feature enable ingress", "feature disable ingress",
        "notify set https://hooks.test/a", "notify status", "notify off",
        "notify silence backup", "notify unsilence backup", "notify silences",
        "keys status", "keys rotate ca", "keys kubeconfig FILES/admin", "keys retire", "keys revoke --user u",
        "member list", "member add m --peer-address 127.0.0.1:1", "member promote m", "member remove m",
        "member update m --peer-address 127.0.0.1:1", "host prepare-reboot h", "host remove h --powered-off",
    ];

    // These start a daemon or the .NET SDK, or read only local files. TerminalOutputTests still applies to them.
    private static readonly string[] NotRun =
    [
        "dev", "setup", "server", "agent", "ingress-proxy", "init", "install", "uninstall", "completion", "simulate",
        "tour", "plugin new", "plugin unpack", "plugin add", "plugin run", "image load", "image list", "image prune",
        "backup keygen", "backup list", "backup restore", "snapshot inspect", "snapshot restore",
        "member force-new-cluster", "app remote", "schema",
    ];

    public static TheoryData<string> ObjectCommands => [.. PrintObjects, .. FollowObjects];

    public static TheoryData<string> ErrorCommands => [.. PrintErrors];

    /// <summary>At least one line for each command that calls the API.</summary>
    internal static IEnumerable<string> ClientLines => PrintObjects.Concat(FollowObjects).Concat(PrintErrors)
        .Where(line => !line.StartsWith("import ", StringComparison.Ordinal));

    [Fact]
    public void Every_command_is_run_here_or_listed_as_not_run()
    {
        var root = CommandTree.Create(new Terminal(TextWriter.Null, TextWriter.Null, TextReader.Null));
        string[] lines = [.. PrintObjects, .. FollowObjects, .. PrintErrors, .. NotRun];
        var covered = lines.Select(line => root.Parse(line).CommandResult.Command).ToHashSet();
        Assert.Empty(Uncovered(root, "controlplane"));

        IEnumerable<string> Uncovered(Command parent, string path) =>
        [
            .. parent.Subcommands.Where(one => one.Action is not null && !covered.Contains(one))
                .Select(one => $"{path} {one.Name}"),
            .. parent.Subcommands.SelectMany(one => Uncovered(one, $"{path} {one.Name}")),
        ];
    }

    [Theory]
    [MemberData(nameof(ObjectCommands))]
    public async Task An_object_cannot_control_the_terminal_or_forge_a_line(string command) =>
        AssertEscaped(await RunAsync(command));

    [Theory]
    [MemberData(nameof(ErrorCommands))]
    public async Task An_error_cannot_control_the_terminal_or_forge_a_line(string command) =>
        AssertEscaped(await RunAsync($"{command} --context {HostileCluster.RejectedContext}"));

    [Theory]
    [InlineData("json")]
    [InlineData("yaml")]
    public async Task A_document_is_printed_without_loss(string format)
    {
        var printed = await RunAsync($"get event/e -o {format}");
        var document = format == "json" ? JsonNode.Parse(printed) : YamlDocuments.Read(printed, "output")[0].Root;
        Assert.Equal(HostileCluster.Text, document.Text("message"));
    }

    [Fact]
    public async Task Our_own_lines_stay_separate()
    {
        var lines = (await RunAsync("workflow run nightly --follow")).Split('\n');
        Assert.StartsWith("  see why:   controlplane describe", lines[^3]);
        Assert.StartsWith("  try again: controlplane workflow retry", lines[^2]);
    }

    [Fact]
    public async Task A_log_passes_unchanged()
    {
        var bytes = new MemoryStream();
        var terminal = new Terminal(TextWriter.Null, TextWriter.Null, TextReader.Null) { OpenOutStream = () => bytes };
        await RunAsync("logs p", terminal, TestContext.Current.CancellationToken);
        Assert.Equal(HostileCluster.Log, bytes.ToArray());
    }

    [Fact]
    public async Task A_config_value_reaches_a_pipe_unchanged()
    {
        var output = new StringWriter { NewLine = "\n" };
        var terminal = new Terminal(output, output, TextReader.Null) { IsOutRedirected = true };
        await RunAsync("app config get KEY -a web", terminal, TestContext.Current.CancellationToken);
        Assert.Equal($"{HostileCluster.Text}\n", output.ToString());
    }

    private static void AssertEscaped(string output)
    {
        Assert.True(output.Contains(HostileCluster.Marker), $"the text was not printed:\n{output}");
        Assert.DoesNotMatch(ControlCharacter(), output);
        Assert.DoesNotContain(output.Split('\n'), line => line.TrimStart().StartsWith(HostileCluster.Marker));
        // JSON may escape any character.
        if (!output.StartsWith('{')) Assert.Contains(HostileCluster.OrdinaryText, output);
    }

    // Returns standard output and standard error together.
    private async Task<string> RunAsync(string command)
    {
        using var deadline = TestTimeout.CreateSource();
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token);
        var output = new MarkerWatcher(FollowObjects.Contains(command) ? stop : null) { NewLine = "\n" };
        var shared = TextWriter.Synchronized(output);
        await RunAsync(command, new Terminal(shared, shared, TextReader.Null), stop.Token);
        Assert.False(deadline.IsCancellationRequested, $"the command did not finish:\n{output}");
        return output.ToString();
    }

    private Task<int> RunAsync(string command, Terminal terminal, CancellationToken stop)
    {
        var arguments = command.Split(' ').Select(word => word.Replace("FILES", cluster.Files)).ToList();
        if (arguments[0] != "import") arguments.AddRange(["--kubeconfig", cluster.Kubeconfig]);
        return CommandTree.RunAsync(CommandTree.Create(terminal), arguments, terminal, stop);
    }

    [GeneratedRegex(@"[\p{Cc}\u2028-\u202e\u2066-\u2069-[\n]]")]
    private static partial Regex ControlCharacter();

    /// <summary>Interrupts a command once it has printed a line with the hostile text.</summary>
    private sealed class MarkerWatcher(CancellationTokenSource? stop) : StringWriter
    {
        public override void WriteLine(string? value)
        {
            base.WriteLine(value);
            if (value?.Contains(HostileCluster.Marker) == true) stop?.CancelAfter(TimeSpan.Zero);
        }
    }
}
