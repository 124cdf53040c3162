using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Cli.Daemons;
using ControlPlane.Cli.Hosting;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Logging;
using ControlPlane.Server.Configuration;
using ControlPlane.Server.Security;

namespace ControlPlane.Cli.Tour;

/// <summary>The tour's cluster on loopback: three server processes, and agents in this process.</summary>
internal sealed class TourCluster : IAsyncDisposable
{
    public const string RealNode = "this-host";

    public const int SimulatedNodeCount = 4, CpusPerSimulatedNode = 16, NodeGraceSeconds = 8;

    // Below the ephemeral range, so that no outgoing connection takes a port before its server listens.
    private const int PortMin = 20_000, PortCount = 10_000;

    private static readonly string[] ServerNames = ["s1", "s2", "s3"];
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(35);

    private readonly string _directory;
    private readonly TextWriter _log;
    private readonly int[] _apiPorts;
    private readonly int[] _peerPorts;
    private readonly List<TourServer> _servers = [];
    private readonly List<AgentHost> _agents = [];
    private readonly List<AgentConnector> _connectors = [];

    /// <summary>Creates the cluster's identity, and starts nothing.</summary>
    /// <param name="log">Must be thread-safe.</param>
    public TourCluster(string directory, TextWriter log)
    {
        _directory = directory;
        _log = log;
        var ports = Enumerable.Range(PortMin, PortCount).Shuffle().Where(IsFree).Take(2 * ServerNames.Length).ToArray();
        if (ports.Length < 2 * ServerNames.Length) throw new UserException("cannot listen on 127.0.0.1; is lo up?");
        _apiPorts = ports[..ServerNames.Length];
        _peerPorts = ports[ServerNames.Length..];

        var identity = PkiDirectory.OpenOrCreate(PathOf("seed"), ["127.0.0.1"], TimeProvider.System);
        var urls = _apiPorts.Select(port => new Uri($"https://127.0.0.1:{port}")).ToList();
        AdminKubeConfig.Write(KubeConfigPath, urls, identity);
        Config = KubeConfig.Load(KubeConfigPath).Resolve();
        foreach (var name in ServerNames)
        {
            AtomicFile.CreateDirectory(PathOf($"{name}/pki"));
            foreach (var file in Directory.GetFiles(PathOf("seed/pki")))
            {
                File.Copy(file, PathOf($"{name}/pki/{Path.GetFileName(file)}"));
            }
        }
    }

    public string KubeConfigPath => PathOf("kubeconfig");

    public ClientConfig Config { get; }

    public IReadOnlyList<TourServer> Servers => _servers;

    /// <summary>Whether the servers start with a dashboard.</summary>
    public bool HasDashboard { get; init; }

    public async Task StartServersAsync(CancellationToken stop)
    {
        for (var index = 0; index < ServerNames.Length; index++) _servers.Add(StartServer(index));

        // In the order of completion, because the others would wait forever for one that has exited.
        await foreach (var ready in Task.WhenEach(_servers.Select(server => server.WhenReadyAsync(stop)))) await ready;
    }

    public async Task<TourServer> RestartAsync(TourServer killed, CancellationToken stop)
    {
        var index = _servers.IndexOf(killed);
        _servers[index] = StartServer(index);
        await killed.DisposeAsync();
        await _servers[index].WhenReadyAsync(stop);
        return _servers[index];
    }

    public Task StartRealNodeAsync(CancellationToken stop) => StartAgentAsync(RealNode, isSimulated: false, stop);

    /// <summary>Starts an agent for each, so that one can be lost.</summary>
    public async Task StartSimulatedNodesAsync(CancellationToken stop)
    {
        for (var number = 1; number <= SimulatedNodeCount; number++)
        {
            await StartAgentAsync($"sim{number}", isSimulated: true, stop);
        }
    }

    /// <summary>Stops a node's agent without notice to the cluster.</summary>
    public ValueTask LoseNodeAsync(string node) => _agents.First(one => one.NodeNames.Contains(node)).DisposeAsync();

    public async ValueTask DisposeAsync()
    {
        try
        {
            using var timeout = new CancellationTokenSource(StopTimeout);
            await Task.WhenAll(_agents.Select(agent => agent.StopAsync(killPods: true, timeout.Token)));
            foreach (var connector in _connectors) await connector.DisposeAsync();
        }
        finally
        {
            foreach (var server in _servers) await server.DisposeAsync();
        }
    }

    private TourServer StartServer(int index)
    {
        var members = ServerNames.Zip(_peerPorts, (name, port) => $"{name}=127.0.0.1:{port}");
        List<string> flags =
        [
            "--data", PathOf(ServerNames[index]),
            "--listen", $"127.0.0.1:{_apiPorts[index]}",
            "--peer-listen", $"127.0.0.1:{_peerPorts[index]}",
            "--initial-cluster", string.Join(',', members),
            "--node-monitor-grace-period", $"{NodeGraceSeconds}s",
            "--default-unreachable-toleration-seconds", "5",
        ];
        if (HasDashboard) flags.AddRange("--dashboard-listen", "127.0.0.1:0");
        return new(ServerNames[index], flags, _log);
    }

    private async Task StartAgentAsync(string name, bool isSimulated, CancellationToken stop)
    {
        var directory = Directory.CreateDirectory(PathOf(name)).FullName;
        var scope = isSimulated ? AgentCommand.SimulatedScope(name) : new NodeScope(name);
        var credentials = await TourApi.RetryAsync(
            () => NodeCredentials.JoinAsync(directory, scope, Config, TimeProvider.System, stop), stop);
        var log = new ConsoleLog(_log).For(name);
        var connector = new AgentConnector(credentials, log);
        _connectors.Add(connector);

        // With its own kubelet directory, an agent that runs as root leaves /var alone.
        var settings = new Settings(AgentFlags.Table)
            .With(AgentFlags.Runtime, "process")
            .With(AgentFlags.KubeletDirectory, "kubelet")
            .With(AgentFlags.SimulatedCapacity, $"cpu={CpusPerSimulatedNode},memory=64Gi,pods=110");
        var options = AgentCommand.Configure(connector.Options(directory), settings) with
        {
            NodeName = name,
            Logger = log,
        };
        var agent = new AgentHost(isSimulated ? AgentCommand.Simulated(options, count: 1) : options);
        _agents.Add(agent);
        await agent.StartAsync(stop);
        await agent.WhenRegistered.WaitAsync(stop);
    }

    private string PathOf(string name) => Path.Combine(_directory, name);

    private static bool IsFree(int port)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
