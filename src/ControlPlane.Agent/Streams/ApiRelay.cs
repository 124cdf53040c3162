using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods.Environments;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Streams;

/// <summary>
/// Gives pods on the host's network one address for the API: a loopback port whose TLS connections are passed through
/// to a server that responds. Every server's certificate names 127.0.0.1 (ADR 120). Thread-safe.
/// </summary>
internal sealed class ApiRelay : IAgentComponent, IAsyncDisposable
{
    // Each client costs two descriptors. Further clients are rejected.
    private const int ClientsMax = 4096;

    private const int RecordHeaderBytes = 5;

    // The time after which the next server is tried too.
    private static readonly TimeSpan Stagger = TimeSpan.FromSeconds(1);

    // Long, because a restarted server has a queue of handshakes.
    private static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(30);

    // The time for which a server that did not respond is tried last.
    private static readonly TimeSpan Penalty = TimeSpan.FromSeconds(10);

    private readonly string _portFile;
    private readonly Func<IEnumerable<Uri>> _servers;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly ConcurrentDictionary<Uri, long> _failedAt = new();

    // For each server, a token that closes the connections to it. Not disposed: they have no timers.
    private readonly ConcurrentDictionary<Uri, CancellationTokenSource> _leaving = new();
    private readonly ConnectionLimiter _limiter;
    private readonly Lock _opening = new();
    private Socket? _listener;

    /// <param name="data">The agent's data directory, where the port is saved for the next agent.</param>
    /// <param name="servers">Returns the servers in order of preference.</param>
    public ApiRelay(string data, Func<IEnumerable<Uri>> servers, TimeProvider time, ILogger logger)
    {
        _portFile = Path.Combine(data, "api-port");
        _servers = servers;
        _time = time;
        _logger = logger;
        _limiter = new("api-relay", ClientsMax, time, logger);
    }

    /// <summary>Listens if an earlier agent did, whose pods may still be running.</summary>
    public void Start()
    {
        if (File.Exists(_portFile)) Open();
    }

    /// <summary>Returns the relay's address, and starts listening if necessary.</summary>
    public IPEndPoint Open()
    {
        lock (_opening)
        {
            if (_listener is null)
            {
                var listener = _listener = Listen();
                _limiter.StartAccepting(() => AcceptAsync(listener));
            }

            return (IPEndPoint)_listener.LocalEndPoint!;
        }
    }

    /// <summary>Closes the connections to a server that the agent has left, so that their clients follow it.</summary>
    public void Leave(Uri server)
    {
        _failedAt[server] = _time.GetTimestamp();
        if (_leaving.TryRemove(server, out var leaving)) _ = leaving.CancelAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _limiter.DisposeAsync();
        if (_listener is not null) ListeningSocket.Close(_listener);
    }

    private Socket Listen()
    {
        var saved = File.Exists(_portFile) && ushort.TryParse(File.ReadAllText(_portFile), out var port) ? port : 0;
        var listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            // .NET sets SO_REUSEADDR, so the previous agent's closing connections are no obstacle.
            listener.Bind(new IPEndPoint(IPAddress.Loopback, saved));
        }
        catch (SocketException) when (saved != 0)
        {
            _logger.LogWarning("another process has port {Port}, at which running pods on the host's network reach "
                + "the API; delete those pods to give them the new port", saved);
            listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        }

        listener.Listen();
        var bound = ((IPEndPoint)listener.LocalEndPoint!).Port;
        if (bound != saved) CacheFile.Write(_portFile, bound);
        return listener;
    }

    private async Task AcceptAsync(Socket listener)
    {
        var client = await listener.AcceptAsync(_limiter.Stopping);
        if (!_limiter.TryServe(() => RelayAsync(client))) client.Dispose();
    }

    private async Task RelayAsync(Socket accepted)
    {
        using var client = accepted;
        using var server = await HandshakeAsync(client);
        if (server is null) return;
        client.NoDelay = true;
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(_limiter.Stopping, server.Left);
        await SocketPipe.RunAsync(client, server.Socket, ending.Token);
    }

    /// <summary>
    /// Sends the client's ClientHello to one server after another, and returns the first that responds, or null. A
    /// connect alone proves nothing: the kernel of a frozen server still accepts connections. A TLS alert is passed on
    /// only if no server continues the handshake.
    /// </summary>
    private async Task<ServerConnection?> HandshakeAsync(Socket client)
    {
        using var timeout = new CancellationTokenSource(HandshakeTimeout, _time);
        using var done = CancellationTokenSource.CreateLinkedTokenSource(_limiter.Stopping, timeout.Token);
        var hello = await ReadRecordAsync(client, done.Token);
        var untried = new Queue<Uri>(_servers().Distinct().OrderBy(
            server => _failedAt.TryGetValue(server, out var at) && _time.GetElapsedTime(at) < Penalty));
        var attempts = new List<Task<ServerConnection?>>();
        ServerConnection? winner = null, alerting = null;
        while (winner is null && (untried.Count > 0 || attempts.Count > 0))
        {
            if (untried.TryDequeue(out var server)) attempts.Add(TryServerAsync(server, hello, done.Token));
            var first = Task.WhenAny(attempts);
            await ((Task)first).WaitAsync(untried.Count > 0 ? Stagger : Timeout.InfiniteTimeSpan, _time)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (first.IsCompleted && attempts.Remove(await first)) winner = await await first;
            if (winner is null || !HasSentAlert(winner.Socket)) continue;
            alerting?.Dispose();
            alerting = winner;
            winner = null;
        }

        await done.CancelAsync();
        foreach (var loser in await Task.WhenAll(attempts)) loser?.Dispose();
        if (winner is not null) alerting?.Dispose();
        return winner ?? alerting;
    }

    // Does not block, because the first byte has arrived.
    private static bool HasSentAlert(Socket server)
    {
        const byte alert = 21;
        Span<byte> type = stackalloc byte[1];
        return server.Receive(type, SocketFlags.Peek, out _) == 0 || type[0] == alert;
    }

    private async Task<ServerConnection?> TryServerAsync(Uri server, byte[] hello, CancellationToken cancellationToken)
    {
        var left = _leaving.GetOrAdd(server, _ => new()).Token;
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };

        // Ends the idle watches of a server that has lost power. The client's own keepalive reaches only this relay.
        TcpKeepAlive.EnableWithUserTimeout(socket);
        var started = _time.GetTimestamp();
        var hasResponded = false;
        await ConnectionLimiter.TryAsync(async () =>
        {
            await socket.ConnectAsync(server.IdnHost, server.Port, cancellationToken);
            await socket.SendAsync(hello, cancellationToken);
            hasResponded = await socket.ReceiveAsync(new byte[1], SocketFlags.Peek, cancellationToken) > 0;
        });
        if (hasResponded) return new(socket, left);
        if (_time.GetElapsedTime(started) >= Stagger / 2) _failedAt[server] = _time.GetTimestamp();
        socket.Dispose();
        return null;
    }

    private static async Task<byte[]> ReadRecordAsync(Socket client, CancellationToken cancellationToken)
    {
        await using var stream = new NetworkStream(client);
        var record = new byte[RecordHeaderBytes];
        await stream.ReadExactlyAsync(record, cancellationToken);
        const byte handshake = 22;
        if (record[0] != handshake) throw new IOException("the client does not use TLS");
        Array.Resize(ref record, RecordHeaderBytes + BinaryPrimitives.ReadUInt16BigEndian(record.AsSpan(3)));
        await stream.ReadExactlyAsync(record.AsMemory(RecordHeaderBytes), cancellationToken);
        return record;
    }

    /// <param name="Left">Canceled when the agent leaves the server.</param>
    private sealed record ServerConnection(Socket Socket, CancellationToken Left) : IDisposable
    {
        public void Dispose() => Socket.Dispose();
    }
}
