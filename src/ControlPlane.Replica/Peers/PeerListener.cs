using System.Net;
using System.Net.Sockets;
using System.Security.Authentication;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Replica.Peers;

/// <summary>Accepts peer connections and passes them to a handler after the handshake.</summary>
internal sealed class PeerListener : IAsyncDisposable
{
    private static readonly TimeSpan HelloTimeout = TimeSpan.FromSeconds(5);

    private readonly TaskSupervisor _tasks;
    private readonly PeerConnector _connector;
    private readonly ILogger _logger;
    private readonly Func<Stream, Hello, CancellationToken, Task> _serve;
    private readonly TcpListener _listener;

    /// <param name="serve">Serves one connection until it closes. The stream is disposed afterward.</param>
    /// <exception cref="IOException">The address cannot be bound.</exception>
    public PeerListener(PeerConnector connector, string address, TimeProvider time, ILogger logger,
        Func<Stream, Hello, CancellationToken, Task> serve)
    {
        _tasks = new(logger, time);
        _connector = connector;
        _logger = logger;
        _serve = serve;
        var (host, port) = PeerAddress.SplitAddress(address);
        _listener = new TcpListener(Resolve(host), port);
        try
        {
            _listener.Start();
        }
        catch (SocketException problem)
        {
            throw new IOException($"listen for peers on {address}: {problem.Message}", problem);
        }

        _tasks.Run("peer-listener", _ => Task.Run(AcceptAsync));
    }

    public async ValueTask DisposeAsync()
    {
        await _tasks.CancelAsync();
        ListeningSocket.Close(_listener.Server);
        _listener.Stop();
        await _tasks.DisposeAsync();
    }

    private static IPAddress Resolve(string host)
    {
        if (host is "*" or "0.0.0.0") return IPAddress.Any;
        if (IPAddress.TryParse(host, out var address)) return address;
        return Dns.GetHostAddresses(host).FirstOrDefault()
            ?? throw new IOException($"the host '{host}' has no address");
    }

    private async Task AcceptAsync()
    {
        while (!_tasks.Stopping.IsCancellationRequested)
        {
            Socket socket;
            try
            {
                socket = await _listener.AcceptSocketAsync(_tasks.Stopping);
            }
            catch (Exception end) when (end is OperationCanceledException or ObjectDisposedException)
            {
                return;
            }
            catch (SocketException problem)
            {
                _logger.LogWarning("accept a peer's connection: {Problem}", problem.Message);
                continue;
            }

            socket.NoDelay = true;
            TcpKeepAlive.EnableWithUserTimeout(socket);
            _tasks.Adopt("peer-connection", ServeAsync(socket));
        }
    }

    private async Task ServeAsync(Socket socket)
    {
        var remote = socket.RemoteEndPoint;
        try
        {
            if (await HandshakeAsync(socket) is not { } accepted) return;
            await using var stream = accepted.Stream;
            await _serve(stream, accepted.Hello, _tasks.Stopping);
        }
        catch (Exception problem) when (problem is IOException or InvalidDataException or AuthenticationException
            or SocketException or OperationCanceledException)
        {
            if (!_tasks.Stopping.IsCancellationRequested && problem is InvalidDataException or AuthenticationException)
            {
                _logger.LogWarning("connection from {Remote}: {Problem}", remote, problem.Message);
            }
        }
        finally
        {
            socket.Dispose();
        }
    }

    private async Task<(Stream Stream, Hello Hello)?> HandshakeAsync(Socket socket)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(_tasks.Stopping);
        timeout.CancelAfter(HelloTimeout);
        return await _connector.AcceptAsync(socket, _logger, timeout.Token);
    }
}
