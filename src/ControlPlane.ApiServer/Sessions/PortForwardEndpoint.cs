using System.Text;
using ControlPlane.ApiServer.Spdy;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Sessions;

/// <summary>
/// Serves <c>pods/portforward</c>. For each local connection kubectl opens a data stream and an error stream, and each
/// pair gets its own agent session. Client libraries use <see cref="ChannelPortForward"/> instead.
/// </summary>
internal sealed class PortForwardEndpoint(AgentSessions sessions, PodDialer dialer, CancellationToken stopping)
{
    private const string InSpdy = "portforward.k8s.io";
    private const int PartSizeBytes = 32 * 1024;

    public async Task ServeAsync(HttpContext http, ResourceKey key)
    {
        var upgrade = ClientUpgrade.Of(http, ChannelPortForward.Protocols, InSpdy);
        await sessions.RequireHostAsync(key, http.RequestAborted);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, stopping);
        if (!upgrade.IsSpdy)
        {
            var ports = ChannelPortForward.PortsOf(http.Request);
            using var socket = await upgrade.AcceptSocketAsync(http);
            await new ChannelPortForward(new(socket, upgrade.Protocol), dialer, key).RunAsync(ports, ending.Token);
            return;
        }

        await using var client = await upgrade.AcceptSpdyAsync(http);
        var reading = client.RunAsync(ending.Token);
        var errors = new Dictionary<string, SpdyStream>();
        var connections = new List<Task>();
        await foreach (var stream in client.Opened.ReadAllAsync(CancellationToken.None))
        {
            // The error stream comes first. Both carry the same request ID.
            var request = stream.Headers.GetValueOrDefault("requestid", "");
            if (stream.Headers.GetValueOrDefault(SpdyRelay.StreamType) == "error") errors[request] = stream;
            else if (errors.Remove(request, out var error))
            {
                connections.RemoveAll(connection => connection.IsCompleted);
                connections.Add(ForwardAsync(key, stream, error, ending.Token));
            }
        }

        await ending.CancelAsync();
        await Task.WhenAll(connections);
        try
        {
            await reading;
        }
        catch (Exception exception) when (SessionEnd.Is(exception))
        {
            // The client disconnected.
            return;
        }
    }

    private async Task ForwardAsync(
        ResourceKey key, SpdyStream data, SpdyStream error, CancellationToken cancellationToken)
    {
        try
        {
            try
            {
                await using var pod = await dialer.DialLoopbackAsync(
                    key, PodDialer.ParsePort(data.Headers.GetValueOrDefault("port")), cancellationToken);
                var uploading = CopyToPodAsync(data, pod, cancellationToken);
                await CopyToClientAsync(pod, data, cancellationToken);
                await pod.DisposeAsync();
                await data.CloseAsync(cancellationToken);
                await uploading;
            }
            catch (ApiException rejection)
            {
                await error.WriteAsync(Encoding.UTF8.GetBytes(
                    $"error forwarding port {data.Headers.GetValueOrDefault("port")} to pod {key.Name}: "
                    + rejection.Status.Message), cancellationToken);
                await data.CloseAsync(cancellationToken);
            }

            await error.CloseAsync(cancellationToken);
        }
        catch (Exception exception) when (SessionEnd.Is(exception))
        {
            // The client disconnected.
            return;
        }
    }

    private static async Task CopyToPodAsync(SpdyStream data, PodConnection pod, CancellationToken cancellationToken)
    {
        try
        {
            while (await data.ReadAsync(cancellationToken) is { } part) await pod.WriteAsync(part, cancellationToken);
            await pod.ShutdownSendAsync(cancellationToken);
        }
        catch (Exception exception) when (SessionEnd.Is(exception))
        {
            // The pod closed the connection.
            return;
        }
    }

    private static async Task CopyToClientAsync(PodConnection pod, SpdyStream data, CancellationToken cancellationToken)
    {
        var buffer = new byte[PartSizeBytes];
        try
        {
            while (await pod.ReadAsync(buffer, cancellationToken) is > 0 and var count)
            {
                await data.WriteAsync(buffer.AsMemory(0, count), cancellationToken);
            }
        }
        catch (IOException)
        {
            // The process in the pod reset the connection.
            return;
        }
    }
}
