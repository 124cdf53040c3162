using System.Net.Sockets;
using System.Text;
using ControlPlane.Api.Kinds.Ingresses;
using Microsoft.Extensions.Logging;

namespace ControlPlane.IngressProxy.Listeners;

/// <summary>
/// Passes listening sockets from a node's proxy to its successor, so that a port and its backlog never close (ADR 100).
/// A proxy that serves has an abstract Unix socket, which the agent also takes as the sign that it is ready. Only
/// processes of the same user can use it.
/// </summary>
internal sealed class PortHandover(
    string nodeUid, string podUid, IReadOnlyList<IngressListener> listeners, TimeProvider time, ILogger logger)
    : IAsyncDisposable
{
    private const int KeySizeMaxBytes = 256;

    private static readonly TimeSpan ReplyTimeout = TimeSpan.FromSeconds(10);

    private readonly string _prefix = $"{BuiltInIngress.Name}/{nodeUid}/";
    private readonly TaskSupervisor _tasks = new(logger, time);
    private readonly Lock _lock = new();
    private Socket? _server;

    /// <summary>Whether another proxy of this node is serving.</summary>
    public bool HasPeer => Peers().Count > 0;

    /// <summary>Starts to offer the listeners' sockets, unless it already does.</summary>
    public void Offer()
    {
        lock (_lock)
        {
            if (_server is not null) return;
            var server = NewSocket();
            server.Bind(new UnixDomainSocketEndPoint($"\0{_prefix}{podUid}"));
            server.Listen();
            _server = server;
            _tasks.Run("port-handover", stopping => ServeAsync(server, stopping));
        }
    }

    /// <summary>Returns a copy of another proxy's socket for a key of <see cref="IngressListener.Share"/>.</summary>
    public async Task<Socket?> RequestAsync(string key, CancellationToken cancellationToken)
    {
        foreach (var peer in Peers())
        {
            using var channel = NewSocket();
            using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            timeout.CancelAfter(ReplyTimeout);
            try
            {
                await channel.ConnectAsync(new UnixDomainSocketEndPoint($"\0{peer}"), timeout.Token);
                if (!Descriptors.IsSameUser(channel)) continue;
                await channel.SendAsync(Encoding.UTF8.GetBytes(key), timeout.Token);
                await channel.ReceiveAsync(new byte[1], SocketFlags.Peek, timeout.Token);
                if (Descriptors.Receive(channel) is { } socket) return socket;
            }
            catch (Exception error) when (error is SocketException or OperationCanceledException)
            {
                // That proxy is exiting or hangs.
                cancellationToken.ThrowIfCancellationRequested();
            }
        }

        return null;
    }

    public async ValueTask DisposeAsync()
    {
        await _tasks.DisposeAsync();
        _server?.Dispose();
    }

    private static Socket NewSocket() => new(AddressFamily.Unix, SocketType.Seqpacket, ProtocolType.Unspecified);

    private List<string> Peers() =>
    [
        .. File.ReadLines("/proc/net/unix").Select(line => line.Split(" @", 2)[^1]).Distinct()
            .Where(name => name.StartsWith(_prefix, StringComparison.Ordinal) && name != _prefix + podUid),
    ];

    private async Task ServeAsync(Socket server, CancellationToken stopping)
    {
        var request = new byte[KeySizeMaxBytes];
        while (!stopping.IsCancellationRequested)
        {
            try
            {
                using var channel = await server.AcceptAsync(stopping);
                if (!Descriptors.IsSameUser(channel)) continue;
                using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stopping);
                timeout.CancelAfter(ReplyTimeout);
                var length = await channel.ReceiveAsync(request, timeout.Token);
                var key = Encoding.UTF8.GetString(request, 0, length);
                foreach (var listener in listeners) listener.Share(key, socket => Descriptors.Send(channel, socket));
            }
            catch (Exception error) when (error is SocketException or OperationCanceledException)
            {
                // The peer is gone, or the offer is withdrawn.
            }
        }
    }
}
