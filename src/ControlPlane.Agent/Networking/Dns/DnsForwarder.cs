using System.Net;
using System.Net.Sockets;

namespace ControlPlane.Agent.Networking.Dns;

/// <summary>Sends queries to the first upstream server that works. Thread-safe.</summary>
/// <remarks>
/// A silent server is asked last, and probed with copies of the queries. It regains its place with its first response,
/// because it may know private names that the others lack.
/// </remarks>
/// <param name="upstreams">Returns the upstream servers, in the order to try them.</param>
internal sealed class DnsForwarder(Func<IEnumerable<IPEndPoint>> upstreams, TimeProvider time)
{
    private const int HeaderBytes = 12;

    // libc resolvers wait five seconds, which leaves time to try two servers.
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();

    // Each has at most one probe, which ends within the timeout and does not throw.
    private readonly Dictionary<IPEndPoint, Task> _probesOfSilent = [];

    /// <summary>Returns the first usable response, or else the last error. Null if no server responded.</summary>
    public async Task<byte[]?> ForwardAsync(byte[] message, bool isTcp, CancellationToken cancellationToken)
    {
        var isSilent = upstreams().ToLookup(IsSilent);
        if (isSilent[false].Any())
        {
            foreach (var server in isSilent[true]) Probe(server, message, isTcp);
        }

        byte[]? failure = null;
        foreach (var server in isSilent[false].Concat(isSilent[true]))
        {
            if (await QueryAsync(server, message, isTcp, cancellationToken) is not { } response) continue;
            if (!IsFailure(response)) return response;
            failure = response;
        }

        return failure;
    }

    // The codes after which glibc asks the next server.
    private static bool IsFailure(byte[] response) => (DnsRcode)(response[3] & 15)
        is DnsRcode.ServerFailure or DnsRcode.NotImplemented or DnsRcode.Refused;

    private bool IsSilent(IPEndPoint server)
    {
        lock (_lock) return _probesOfSilent.ContainsKey(server);
    }

    private void Probe(IPEndPoint server, byte[] message, bool isTcp)
    {
        lock (_lock)
        {
            if (_probesOfSilent.GetValueOrDefault(server) is not { IsCompleted: true }) return;
            _probesOfSilent[server] = Task.Run(() => QueryAsync(server, message, isTcp, CancellationToken.None));
        }
    }

    private async Task<byte[]?> QueryAsync(
        IPEndPoint server, byte[] message, bool isTcp, CancellationToken cancellationToken)
    {
        var response = await ExchangeAsync(server, message, isTcp, cancellationToken);
        if (response is { Length: < HeaderBytes }) response = null;
        lock (_lock)
        {
            if (response is not null) _probesOfSilent.Remove(server);
            else if (!cancellationToken.IsCancellationRequested) _probesOfSilent.TryAdd(server, Task.CompletedTask);
        }

        return response;
    }

    /// <returns>Null if the server did not respond.</returns>
    private async Task<byte[]?> ExchangeAsync(
        IPEndPoint server, byte[] message, bool isTcp, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(Timeout, time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            using var socket = new Socket(
                server.AddressFamily, isTcp ? SocketType.Stream : SocketType.Dgram, ProtocolType.Unspecified);
            await socket.ConnectAsync(server, linked.Token);
            if (isTcp)
            {
                await using var stream = new NetworkStream(socket);
                await DnsTcpFraming.WriteAsync(stream, message, linked.Token);
                return await DnsTcpFraming.ReadAsync(stream, linked.Token);
            }

            await socket.SendAsync(message, linked.Token);
            var response = new byte[DnsQuery.DatagramSizeMaxBytes];
            return response[..await socket.ReceiveAsync(response, linked.Token)];
        }
        catch (Exception failure) when (failure is SocketException or IOException or OperationCanceledException)
        {
            return null;
        }
    }
}
