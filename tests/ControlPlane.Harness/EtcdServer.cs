namespace ControlPlane.Harness;

/// <summary>A real single-member etcd on loopback.</summary>
public sealed class EtcdServer : IAsyncDisposable
{
    private readonly string _directory;
    private readonly int _clientPort;
    private readonly int _peerPort;
    private BinaryProcess? _process;

    private EtcdServer(string directory)
    {
        _directory = directory;
        var ports = Scratch.FreePorts(2);
        _clientPort = ports[0];
        _peerPort = ports[1];
    }

    /// <summary>The etcd binary on the PATH, or null if there is none.</summary>
    public static string? Binary { get; } = (Environment.GetEnvironmentVariable("PATH") ?? "")
        .Split(':').Select(directory => Path.Combine(directory, "etcd")).FirstOrDefault(File.Exists);

    public BinaryProcess? Process => _process;

    /// <summary><c>http://127.0.0.1:port</c>.</summary>
    public string Url => $"http://127.0.0.1:{_clientPort}";

    /// <exception cref="InvalidOperationException">There is no etcd on the PATH.</exception>
    public static async Task<EtcdServer> StartAsync(string directory)
    {
        var server = new EtcdServer(directory);
        await server.StartAsync();
        return server;
    }

    /// <summary>Restarts etcd with the same ports and data, and waits until it responds.</summary>
    public async Task StartAsync()
    {
        var binary = Binary ?? throw new InvalidOperationException("etcd is not on the PATH");
        var peer = $"http://127.0.0.1:{_peerPort}";
        _process = BinaryProcess.Start(binary, Path.GetDirectoryName(_directory)!, null,
        [
            "--data-dir", _directory, "--listen-client-urls", Url, "--advertise-client-urls", Url,
            "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", $"default={peer}",
        ]);
        await _process.WaitForLineAsync("ready to serve client requests");
    }

    /// <summary><c>kill -9</c>.</summary>
    public async Task KillAsync()
    {
        if (_process is null) return;
        _process.KillHard();
        await _process.WaitForExitAsync();
        await _process.DisposeAsync();
        _process = null;
    }

    /// <summary>Sends <c>SIGSTOP</c>: connections stay open, but etcd does not respond.</summary>
    public void Pause() => _process?.Pause();

    public void Resume() => _process?.Resume();

    public async ValueTask DisposeAsync()
    {
        if (_process is not null) await _process.DisposeAsync();
    }
}
