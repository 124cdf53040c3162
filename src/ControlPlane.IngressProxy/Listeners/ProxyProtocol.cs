using System.Buffers;
using System.IO.Pipelines;
using ControlPlane.IngressProxy.Messages;
using Microsoft.AspNetCore.Connections;

namespace ControlPlane.IngressProxy.Listeners;

/// <summary>
/// The connection middleware for a TCP balancer's connections, which must come before TLS. It makes the visitor in the
/// <see cref="ProxyHeader"/> the connection's peer. A connection without a header is marked with
/// <see cref="MissingProxyHeader"/> instead of closed, because health checks often lack it, and because the release
/// checks may come from the balancer's subnet.
/// </summary>
internal static class ProxyProtocol
{
    /// <summary>Closes the connection if its header is invalid, cut off or late.</summary>
    public static async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next, TimeProvider time)
    {
        ProxyHeader header;
        try
        {
            using var timeout = new CancellationTokenSource(ProxyLimits.HandshakeTimeout, time);
            header = await ReadAsync(connection.Transport.Input, timeout.Token);
        }
        catch (Exception lost) when (lost is OperationCanceledException or IOException)
        {
            // A TCP health check ends with a reset.
            return;
        }

        if (header.State is ProxyHeaderState.Invalid or ProxyHeaderState.Incomplete) return;
        if (header.State == ProxyHeaderState.Absent) connection.Features.Set(MissingProxyHeader.Instance);
        if (header.Source is not null) connection.RemoteEndPoint = header.Source;
        await next(connection);
    }

    // Consumes only the header.
    private static async Task<ProxyHeader> ReadAsync(PipeReader input, CancellationToken cancellationToken)
    {
        while (true)
        {
            var read = await input.ReadAsync(cancellationToken);
            var start = read.Buffer.Slice(0, Math.Min(read.Buffer.Length, ProxyHeader.SizeMaxBytes));
            var header = ProxyHeader.Parse(start.IsSingleSegment ? start.FirstSpan : start.ToArray());
            if (header.State != ProxyHeaderState.Incomplete || read.IsCompleted)
            {
                input.AdvanceTo(start.GetPosition(header.SizeBytes));
                return header;
            }

            input.AdvanceTo(start.Start, start.End);
        }
    }
}
