using System.Collections.Immutable;
using System.Net.WebSockets;
using System.Text;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Sessions;

/// <summary>Port forwarding as client libraries use it: one connection for each port in the query. The port at index i
/// has channel 2i for data and 2i + 1 for an error. Each channel starts with the port, two bytes in little-endian
/// order.</summary>
internal sealed class ChannelPortForward(ChannelSocket client, PodDialer dialer, ResourceKey pod)
{
    public static readonly ImmutableArray<string> Protocols = ["v4.channel.k8s.io", "v4.base64.channel.k8s.io"];

    // A channel number is one byte, or in base64 one ASCII character starting at '0'.
    private const int PortsMax = 32;

    private static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(10);

    /// <exception cref="ApiException">400.</exception>
    public static List<int> PortsOf(HttpRequest request)
    {
        var ports = request.Query["ports"].SelectMany(list => $"{list}".Split(','))
            .Select(PodDialer.ParsePort).ToList();
        return ports.Count is > 0 and <= PortsMax ? ports
            : throw ApiErrors.BadRequest($"ports: {ports.Count} were given; give 1 to {PortsMax}, as in ports=80,443");
    }

    /// <summary>Completes when the pod has closed every connection or the client disconnects.</summary>
    public async Task RunAsync(List<int> ports, CancellationToken cancellationToken)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var connections = ports.ConvertAll(
            _ => new TaskCompletionSource<PodConnection?>(TaskCreationOptions.RunContinuationsAsynchronously));
        var receiving = ReceiveAsync(connections.ConvertAll(connection => connection.Task), ending);
        try
        {
            for (var channel = 0; channel < 2 * ports.Count; channel++)
            {
                var port = ports[channel / 2];
                await client.SendAsync((byte)channel, new[] { (byte)port, (byte)(port >> 8) }, ending.Token);
            }

            await Task.WhenAll(ports.Select((port, i) => SendAsync(port, (byte)(2 * i), connections[i], ending.Token)));
            await client.CloseAsync(ending.Token);
        }
        catch (Exception exception) when (SessionEnd.Is(exception))
        {
            // The client disconnected.
        }
        finally
        {
            // Closing with unread input could reset the connection before the client has read the last output.
            ending.CancelAfter(CloseTimeout);
            await receiving;
        }
    }

    private async Task SendAsync(
        int port, byte channel, TaskCompletionSource<PodConnection?> opened, CancellationToken cancellationToken)
    {
        try
        {
            await using var connection = await dialer.DialLoopbackAsync(pod, port, cancellationToken);
            opened.SetResult(connection);
            var buffer = new byte[ChannelSocket.BufferSizeBytes];
            while (await connection.ReadAsync(buffer, cancellationToken) is > 0 and var count)
            {
                await client.SendAsync(channel, buffer.AsMemory(0, count), cancellationToken);
            }
        }
        catch (Exception failure) when (failure is ApiException or IOException)
        {
            var message = $"error forwarding port {port} to pod {pod.Name}: {failure.Message}";
            await client.SendAsync((byte)(channel + 1), Encoding.UTF8.GetBytes(message), cancellationToken);
        }
        finally
        {
            opened.TrySetResult(null);
        }
    }

    private async Task ReceiveAsync(List<Task<PodConnection?>> connections, CancellationTokenSource ending)
    {
        var buffer = new byte[ChannelSocket.BufferSizeBytes];
        try
        {
            var channel = 0;
            for (var isNew = true; ;)
            {
                var part = await client.ReceiveAsync(buffer, ending.Token);
                if (part.MessageType == WebSocketMessageType.Close) break;
                var start = isNew && part.Count > 0 ? 1 : 0;
                if (start == 1) channel = buffer[0];
                isNew = part.EndOfMessage || (isNew && start == 0);
                if (channel % 2 == 1 || channel / 2 >= connections.Count) continue;
                if (await connections[channel / 2].WaitAsync(ending.Token) is not { } connection) continue;
                try
                {
                    await connection.WriteAsync(buffer.AsMemory(start..part.Count), ending.Token);
                }
                catch (IOException)
                {
                    // The pod closed this connection. The others stay open.
                    connections[channel / 2] = Task.FromResult<PodConnection?>(null);
                }
            }

            await client.CloseAsync(ending.Token);
        }
        catch (Exception exception) when (SessionEnd.Is(exception))
        {
            // The client disconnected, or the close frame was already sent.
        }

        await ending.CancelAsync();
    }
}
