using System.Net.Sockets;
using System.Text;
using ControlPlane.IngressProxy.Messages;

namespace ControlPlane.IngressProxy.Upstreams;

/// <summary>
/// Recognizes the servers behind which Django reads a body of unknown length as empty. An app's command would not show
/// them: it may be a script or an image's entry point, or choose an ASGI worker.
/// </summary>
internal static class WsgiServers
{
    public static readonly string LengthRequiredMessage =
        $"the app's WSGI server cannot read a streamed body that exceeds {ProxyLimits.BufferedBodyMaxBytes} bytes "
        + $"or takes more than {ProxyLimits.BufferingTimeout.TotalSeconds} s; send it with Content-Length";

    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Remembers a pod whose response rules these servers out. The opposite proves nothing, because a pod may relay
    /// another server's response.
    /// </summary>
    public static void Observe(UpstreamAttempt attempt, PodResponse response)
    {
        // Gunicorn's own error responses have no Server header.
        if (attempt.ReadsChunkedBodies || response.Status >= 400 || IsNamedIn(response)) return;
        attempt.MarkReadsChunkedBodies();
    }

    /// <summary>Returns whether a pod runs a WSGI server. Sends it <c>HEAD /</c> unless that is ruled out.</summary>
    /// <exception cref="HttpRequestException">The pod is unreachable or hangs.</exception>
    public static async Task<bool> MatchesAsync(UpstreamAttempt attempt, ProxiedRequest request,
        UpstreamConnectionPool pool, TimeProvider time, CancellationToken cancellationToken)
    {
        if (attempt.ReadsChunkedBodies) return false;

        // An idle connection may occupy the pod's only worker.
        pool.Acquire(attempt.Endpoint, canBeReplayed: true)?.Dispose();
        using var pod = await attempt.ConnectAsync(pool, time, cancellationToken);
        using var timeout = new CancellationTokenSource(ProbeTimeout, time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        var head = $"HEAD / HTTP/1.1\r\nHost: {request.Headers.Get("Host")}\r\nConnection: close\r\n\r\n";
        try
        {
            await pod.TrySendAsync(Encoding.Latin1.GetBytes(head), stop.Token);
            var response = await PodResponse.ReadAsync(pod, "HEAD", stop.Token);
            while (response.Status < 200) response = await PodResponse.ReadAsync(pod, "HEAD", stop.Token);
            Observe(attempt, response);
            return IsNamedIn(response);
        }
        catch (Exception error) when (error is IOException or InvalidDataException)
        {
            // These servers respond to every request. Others may close the connection, as nginx does for 444.
            return false;
        }
        catch (Exception error) when (!cancellationToken.IsCancellationRequested
            && error is SocketException or OperationCanceledException)
        {
            // The visitor's request is unsent, so another pod may get it.
            throw new HttpRequestException(HttpRequestError.ConnectionError, error.Message, error);
        }
    }

    private static bool IsNamedIn(PodResponse response) => response.Headers.Get("Server") is { } server
        && (server.StartsWith("gunicorn", StringComparison.Ordinal)
            || server.StartsWith("WSGIServer/", StringComparison.Ordinal));
}
