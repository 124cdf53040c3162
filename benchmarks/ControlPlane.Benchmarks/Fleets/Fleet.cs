using System.Globalization;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Fleets;

/// <summary>The generator processes that run the agents. See <see cref="FleetMain"/>.</summary>
internal sealed class Fleet : IAsyncDisposable
{
    // An agent has up to four sockets, and a process may have as few as 8,192 file descriptors.
    private const int NodesPerProcessMax = 1700;

    private int _queryCount;

    public List<BinaryProcess> Processes { get; } = [];

    /// <summary>Completes when all nodes are registered.</summary>
    public Task StartAsync(ServerGroup servers, string directory, int nodeCount, int podsPerNode)
    {
        var urls = string.Join(',', Enumerable.Range(0, servers.Count).Select(servers.Url));
        // The settings of the agent's own binary.
        Dictionary<string, string> environment = new()
        {
            ["DOTNET_ThreadPool_UnfairSemaphoreSpinLimit"] = "0",
            ["DOTNET_HillClimbing_Disable"] = "1",
            ["DOTNET_GCgen0size"] = "2000000",
        };
        foreach (var part in Enumerable.Range(0, nodeCount).Chunk(Math.Min(NodesPerProcessMax, (nodeCount + 1) / 2)))
        {
            Processes.Add(BinaryProcess.Start("dotnet", directory, environment,
            [
                typeof(Fleet).Assembly.Location, "agents", "--first", $"{part[0]}", "--count", $"{part.Length}",
                "--servers", urls, "--kubeconfig", servers.KubeConfig(0), "--pods", $"{podsPerNode}",
            ]));
        }

        TestTimeout.RaiseTo(TimeSpan.FromMinutes(20));
        return Task.WhenAll(Processes.Select(process => process.WaitForLineAsync("Ready")));
    }

    public async Task<FleetState> ReadAsync()
    {
        var query = $"state-{_queryCount++}:";
        var states = await Task.WhenAll(Processes.Select(async process =>
        {
            if (!process.HasExited) process.WriteLine(query);
            var line = await process.WaitForLineAsync(query);
            return Array.ConvertAll(line.Split(' ')[1..], word => int.Parse(word, CultureInfo.InvariantCulture));
        }));
        return new(
            states.Sum(one => one[0]), states.Sum(one => one[1]), states.Min(one => one[2]), states.Min(one => one[3]));
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var process in Processes) await process.DisposeAsync();
    }
}

/// <param name="Pods">The pods that the agents run.</param>
/// <param name="Watching">The agents whose network watches are open.</param>
/// <param name="Routes">The nodes that each decoding agent knows.</param>
/// <param name="Endpoints">The ready endpoints that each decoding agent knows.</param>
internal sealed record FleetState(int Pods, int Watching, int Routes, int Endpoints);
