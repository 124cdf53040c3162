using System.CommandLine;
using System.Net;
using System.Text.Json.Nodes;
using ControlPlane.Cli;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Harness;
using ControlPlane.PluginHosting;
using ControlPlane.Tests.Cli.Escaping;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Cli.Released;

/// <summary>A server and a simulated node, with one of everything that a command lists.</summary>
/// <param name="usesBinary">Whether commands also run in the server's binary, which may be a release.</param>
internal sealed class SampleCluster(bool usesBinary) : IAsyncDisposable
{
    private const string Samples = "tests/ControlPlane.Tests/Cli/Released/samples";

    private readonly Scratch _scratch = new();
    private readonly RootCommand _root = CommandRunner.NewTree();
    private readonly List<BinaryProcess> _processes = [];

    private readonly WebApplication _webhook = WebServers.CreateBuilder(
        NullLoggerFactory.Instance, TimeSpan.Zero, kestrel => kestrel.Listen(IPAddress.Loopback, 0)).Build();

    private string Kubeconfig => _scratch["server/kubeconfig"];

    /// <summary>Runs each line of <c>setup.txt</c>. With <c>=&gt; TEXT</c>, it waits for that output.</summary>
    public async Task StartAsync()
    {
        HostileCluster.WriteFiles(_scratch);
        Directory.CreateDirectory(_scratch["backups"]);
        _webhook.Run(_ => Task.CompletedTask);
        await _webhook.StartAsync();
        var ports = Scratch.FreePorts(2);
        Start($"server --name s1 --data server --listen 127.0.0.1:{ports[0]} --peer-listen 127.0.0.1:{ports[1]}");
        await WaitAsync("get serviceaccounts", "default");
        File.WriteAllText(_scratch["token"], await RequireAsync("token create"));
        Start($"agent --name sim --data agent --server https://127.0.0.1:{ports[0]} --token-file token "
            + "--simulated-nodes 1");

        var recipient = (await RequireAsync("backup keygen FILES/backup.key")).Trim();
        var script = Repository.Read($"{Samples}/setup.txt")
            .Replace("RECIPIENT", recipient).Replace("WEBHOOK", _webhook.Urls.Single());
        foreach (var line in script.Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            if (line.Split(" => ") is [var query, var expected]) await WaitAsync(query, expected);
            else await RequireAsync(line);
        }

        await AddPluginAsync();
    }

    /// <summary>In the line, FILES is a scratch directory, and SAMPLES the directory beside this file.</summary>
    public Task<Finished> RunAsync(string line)
    {
        var words = line.Split(' ').Select(word => word.Replace("FILES", _scratch.DirectoryPath)
            .Replace("SAMPLES", Path.Combine(Repository.Root, Samples))).ToList();
        var command = _root.Parse(words).CommandResult.Command;
        if (SwitchValues.Find(command, "--kubeconfig") is not null) words.Add($"--kubeconfig={Kubeconfig}");
        if (!usesBinary) return CommandRunner.RunAsync(words);
        return BinaryProcess.RunAsync(BinaryProcess.BinaryPath, _scratch.DirectoryPath, null, words);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var process in _processes) await process.DisposeAsync();
        await _webhook.DisposeAsync();
        _scratch.Dispose();
    }

    private void Start(string line) => _processes.Add(BinaryProcess.Start(_scratch.DirectoryPath, line.Split(' ')));

    private async Task<string> RequireAsync(string line)
    {
        var result = await RunAsync(line);
        Assert.True(result.ExitCode == 0, $"{line}: {result}");
        return result.Output;
    }

    private Task WaitAsync(string line, string expected)
    {
        Finished? last = null;
        return Eventually.UntilAsync(async () =>
        {
            Assert.All(_processes, process => Assert.False(process.HasExited, process.Output));
            last = await RunAsync(line);
            return last.Output.Contains(expected);
        }, () => $"{line}: {last}");
    }

    // `plugin add` would compile one. This one has no program, and so gets a last error.
    private async Task AddPluginAsync()
    {
        using var connection = new ApiConnection(KubeConfig.Load(Kubeconfig).Resolve());
        var client = new HttpResourceClient(connection);
        var stop = TestContext.Current.CancellationToken;
        var revision = await PluginArchive.UploadAsync(client, "notes", Path.Combine(Repository.Root, Samples), stop);
        var declaration = new PluginDeclaration(new JsonObject { ["reconcilers"] = new JsonArray() });
        await PluginArchive.ActivateAsync(client, "notes", revision with { Declaration = declaration }, stop);
        await WaitAsync("plugin describe notes", "Last error");

        // The leader can store the state one round before the log.
        await WaitAsync("plugin logs notes", "-- ");
    }
}
