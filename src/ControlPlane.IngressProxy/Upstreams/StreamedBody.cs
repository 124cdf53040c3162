using System.Buffers;
using System.Net;
using System.Net.Sockets;
using System.Text;
using ControlPlane.IngressProxy.Messages;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.IngressProxy.Upstreams;

/// <summary>Handles a request body of unknown length, which a WSGI application would read as empty.</summary>
internal static class StreamedBody
{
    public static readonly string LengthRequiredMessage =
        $"the app's WSGI server cannot read a streamed body that exceeds {ProxyLimits.BufferedBodyMaxBytes} bytes "
        + $"or takes more than {ProxyLimits.BufferingTimeout.TotalSeconds} s; send it with Content-Length";

    private const int ReadSizeBytes = 4096;

    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Reads the start of the body into the request, and sets its length if that is all of it.</summary>
    /// <exception cref="BadHttpRequestException">The body is malformed or incomplete.</exception>
    public static async Task BufferAsync(HttpContext context, ProxiedRequest request, TimeProvider time)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using var timeout = new CancellationTokenSource(ProxyLimits.BufferingTimeout, time);
        var isComplete = false;
        try
        {
            while (!isComplete && buffer.WrittenCount <= ProxyLimits.BufferedBodyMaxBytes)
            {
                var count = await context.Request.Body.ReadAsync(buffer.GetMemory(ReadSizeBytes), timeout.Token);
                buffer.Advance(count);
                isComplete = count == 0;
            }
        }
        catch (OperationCanceledException) when (timeout.IsCancellationRequested)
        {
            // The client may be waiting for the response before it sends more.
        }
        catch (IOException error) when (error is not BadHttpRequestException { StatusCode: 413 })
        {
            throw new BadHttpRequestException("the request body is malformed or incomplete", error);
        }

        request.SetBodyStart(buffer.WrittenMemory, isComplete);
    }

    /// <summary>
    /// Returns whether a pod runs a WSGI server, by the <c>Server</c> header of its response to <c>HEAD /</c>. An
    /// app's command would not show that: it may be a script or an image's entry point, or choose an ASGI worker.
    /// </summary>
    /// <exception cref="HttpRequestException">The pod gave no response.</exception>
    public static async Task<bool> RequiresLengthAsync(
        IPEndPoint endpoint, ProxiedRequest request, TimeProvider time, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(ProbeTimeout, time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        var head = $"HEAD / HTTP/1.1\r\nHost: {request.Headers.Get("Host")}\r\nConnection: close\r\n\r\n";
        try
        {
            using var pod = new UpstreamConnection(await UpstreamConnection.ConnectAsync(endpoint, stop.Token));
            await pod.TrySendAsync(Encoding.Latin1.GetBytes(head), stop.Token);
            var response = await PodResponse.ReadAsync(pod, "HEAD", stop.Token);
            while (response.Status < 200) response = await PodResponse.ReadAsync(pod, "HEAD", stop.Token);
            return response.Headers.Get("Server")?.Split('/')[0] is "gunicorn" or "WSGIServer";
        }
        catch (Exception error) when (!cancellationToken.IsCancellationRequested
            && error is SocketException or IOException or InvalidDataException or OperationCanceledException)
        {
            // The visitor's request is unsent, so another pod may get it.
            throw new HttpRequestException(HttpRequestError.ConnectionError, error.Message, error);
        }
    }
}
