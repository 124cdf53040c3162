using System.Net.WebSockets;

namespace ControlPlane.Client.Http;

/// <summary>
/// Keeps an agent's requests, watches and stream on one HTTP/2 connection, and reopens that once for all of them
/// (ADR 4). Thread-safe.
/// </summary>
internal sealed class ServerAffinity(ApiConnection connection)
{
    // Longer than an election, during which no other server could help.
    private static readonly TimeSpan UnavailableMax = TimeSpan.FromSeconds(5);

    /// <summary>Closes a connection whose handshake completed after its server was no longer wanted.</summary>
    public static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan KeepAlive = TimeSpan.FromSeconds(30);

    private readonly List<(string Authority, Stream Transport)> _open = [];
    private readonly SemaphoreSlim _reconnecting = new(1, 1);
    private readonly int _seed = Random.Shared.Next();
    private long _unavailableSince;

    // Odd from the loss of the connection until a server responds.
    private int _epoch;

    /// <summary>The servers' keep-alive interval. It grows with the cluster, and scales the delays.</summary>
    public TimeSpan Pace { get; set; } = TimeSpan.FromSeconds(1);

    /// <summary>Whether the cluster is so large that handshakes queue after an outage, and need more time.</summary>
    public bool ExpectsQueue => Pace > TimeSpan.FromSeconds(1);

    /// <summary>Called with the server that the connection has left, on any thread.</summary>
    public Action<Uri>? OnLeft { get; set; }

    /// <summary>Sorts servers in an order of this agent's own, so that those of a lost server spread evenly.</summary>
    public IEnumerable<Uri> Shuffle(IEnumerable<Uri> servers) =>
        servers.OrderBy(server => HashCode.Combine(_seed, server.Authority));

    /// <summary>Records a new connection, for <see cref="SocketsHttpHandler.PlaintextStreamFilter"/>.</summary>
    public ValueTask<Stream> TrackAsync(SocketsHttpPlaintextStreamFilterContext context, CancellationToken _)
    {
        lock (_open)
        {
            _open.RemoveAll(one => !one.Transport.CanRead);
            _open.Add((context.InitialRequestMessage.RequestUri!.Authority, context.PlaintextStream));
        }

        return new(context.PlaintextStream);
    }

    /// <summary>Closes the connections to all other servers, so that the watches and the stream follow.</summary>
    public void OnMoved(Uri from, Uri server)
    {
        OnAvailable();
        OnLeft?.Invoke(from);
        List<(string, Stream Transport)> left;
        lock (_open) left = _open.FindAll(one => one.Authority != server.Authority);
        foreach (var one in left) one.Transport.Dispose();
    }

    public void OnAvailable() => Volatile.Write(ref _unavailableSince, 0);

    /// <summary>Records a 503, and returns whether they have lasted long enough to leave the server.</summary>
    public bool OnUnavailable() =>
        Interlocked.CompareExchange(ref _unavailableSince, connection.Time.GetTimestamp(), 0) is not 0 and var since
        && connection.Time.GetElapsedTime(since) > UnavailableMax;

    /// <summary>Reports that a watch or the stream has lost its connection.</summary>
    /// <param name="epoch">What <see cref="WhenConnectedAsync"/> returned before it started.</param>
    public void OnInterrupted(int epoch) => Interlocked.CompareExchange(ref _epoch, epoch + 1, epoch);

    /// <summary>After an interruption, waits until a server responds. Only one of the callers dials.</summary>
    public async ValueTask<int> WhenConnectedAsync(CancellationToken cancellationToken)
    {
        await _reconnecting.WaitAsync(cancellationToken);
        try
        {
            for (var attempt = 1; ; attempt++)
            {
                if (Volatile.Read(ref _epoch) is var epoch && epoch % 2 == 0) return epoch;
                var delay = new Backoff(Pace / 5, Pace * 1.5, Jitter: 0.9).After(attempt, Random.Shared.NextDouble());
                await Task.Delay(delay, connection.Time, cancellationToken);
                if (await RespondsAsync(cancellationToken)) Interlocked.Increment(ref _epoch);
            }
        }
        finally
        {
            _reconnecting.Release();
        }
    }

    /// <summary>Opens a WebSocket as a stream of the connection (RFC 8441).</summary>
    public async Task<(WebSocket Socket, Uri Address)> OpenSocketAsync(string path, CancellationToken cancellationToken)
    {
        // The socket owns the response's stream.
        var response = await connection.SendAsync(HttpMethod.Connect, path, cancellationToken: cancellationToken);
        var socket = WebSocket.CreateFromStream(await response.Content.ReadAsStreamAsync(cancellationToken),
            new WebSocketCreationOptions { KeepAliveInterval = KeepAlive });
        return (socket, response.RequestMessage!.RequestUri!);
    }

    private async Task<bool> RespondsAsync(CancellationToken cancellationToken)
    {
        try
        {
            await connection.FetchAsync(HttpMethod.Get, "/livez", cancellationToken: cancellationToken);
            return true;
        }
        catch (Exception failure) when (failure is ServerUnreachableException or ApiException)
        {
            // The callers report a rejection themselves.
            return failure is ApiException;
        }
    }
}
