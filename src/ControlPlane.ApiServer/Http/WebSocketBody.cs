using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using System.Net.WebSockets;
using System.Text;
using ControlPlane.ApiServer.Authentication;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>Selects how a streamed response is split into WebSocket messages.</summary>
internal enum MessageFraming
{
    /// <summary>One text message per line, including the line feed.</summary>
    Lines,

    /// <summary>One binary message per record, without the four-byte length prefix.</summary>
    LengthPrefixed,

    /// <summary>Binary messages with arbitrary boundaries.</summary>
    Binary,

    /// <summary>Base64 text messages with arbitrary boundaries.</summary>
    Base64,
}

/// <summary>
/// Sends a streamed response, such as a watch or a log, over a WebSocket. A slow client applies backpressure, as over
/// HTTP.
/// </summary>
internal static class WebSocketBody
{
    private const int ProbeSeconds = 15;

    private static readonly TimeSpan PongInterval = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Accepts the socket, sends what <paramref name="write"/> writes, and closes with code 1000.</summary>
    /// <param name="write">Its token is also cancelled when the client closes the socket.</param>
    public static async Task ServeAsync(HttpContext http, string? protocol, MessageFraming framing,
        Func<PipeWriter, CancellationToken, Task> write, CancellationToken cancellationToken)
    {
        using var socket = await AcceptAsync(http, protocol);
        using var closed = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted);
        using var writing = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, closed.Token);
        var pipe = new Pipe(new PipeOptions(useSynchronizationContext: false));
        var receiving = DiscardAsync(socket, closed);
        var sending = SendAsync(pipe.Reader, socket, framing, closed.Token);
        try
        {
            await write(pipe.Writer, writing.Token);
        }
        catch (OperationCanceledException) when (writing.IsCancellationRequested)
        {
            // Timeout, disconnect or shutdown.
        }
        finally
        {
            await pipe.Writer.CompleteAsync();
            // A client that is still reading gets the rest, unless the response was cancelled.
            await using (cancellationToken.Register(() => closed.CancelAfter(CloseTimeout))) await sending;
            closed.CancelAfter(CloseTimeout);
            await receiving;
        }
    }

    /// <summary>Accepts a client's socket. As in Kubernetes, only TCP keeps it alive.</summary>
    /// <remarks>
    /// Some libraries fail on a pong that they did not ask for. A ping could deadlock a session, because a client that
    /// is blocked in sending input stops reading output until it can send the pong.
    /// </remarks>
    /// <param name="protocol">The subprotocol; null or empty for none.</param>
    public static Task<WebSocket> AcceptAsync(HttpContext http, string? protocol)
    {
        // .NET rejects a subprotocol that contains a slash, so set the header directly.
        if (!string.IsNullOrEmpty(protocol)) http.Response.Headers.SecWebSocketProtocol = protocol;
        if (http.Features.Get<IConnectionSocketFeature>() is { } connection)
        {
            TcpKeepAlive.Enable(connection.Socket, ProbeSeconds, ProbeSeconds);
        }

        return AcceptAsync(http, TimeSpan.Zero);
    }

    /// <summary>Accepts the socket of an agent or another server, and sends it unsolicited pongs.</summary>
    public static Task<WebSocket> AcceptPeerAsync(HttpContext http) => AcceptAsync(http, PongInterval);

    // There is no timeout, because the other side may stop reading for a long time.
    private static Task<WebSocket> AcceptAsync(HttpContext http, TimeSpan pongInterval) =>
        http.WebSockets.AcceptWebSocketAsync(new WebSocketAcceptContext
        {
            KeepAliveInterval = pongInterval,
            KeepAliveTimeout = Timeout.InfiniteTimeSpan,
        });

    /// <summary>The subprotocols that the client offers, without the one that carries a bearer token.</summary>
    public static List<string> OfferedProtocols(HttpContext http) =>
        [.. http.WebSockets.WebSocketRequestedProtocols.Where(protocol => !Authenticator.IsTokenProtocol(protocol))];

    /// <summary>Returns the first supported subprotocol that the client offers, or "" if it offers none.</summary>
    /// <exception cref="ApiException">400 if it offers only unsupported ones.</exception>
    public static string ChooseProtocol(HttpContext http, IReadOnlyList<string> served)
    {
        var offered = OfferedProtocols(http);
        return offered.Count == 0 ? "" : served.FirstOrDefault(offered.Contains)
            ?? throw ApiErrors.BadRequest($"unable to upgrade: none of the protocols [{string.Join(", ", offered)}]"
                + $" is served; ask for {served[0]}");
    }

    // A pending read is needed to process pings and the client's close frame.
    private static async Task DiscardAsync(WebSocket socket, CancellationTokenSource closed)
    {
        try
        {
            var buffer = new byte[256];
            while (socket.CloseStatus is null) await socket.ReceiveAsync(buffer, closed.Token);
            await CloseAsync(socket, closed.Token);
        }
        catch (Exception exception) when (IsDisconnect(exception))
        {
            // The client disconnected.
        }

        await closed.CancelAsync();
    }

    private static async Task SendAsync(
        PipeReader reader, WebSocket socket, MessageFraming framing, CancellationToken cancellationToken)
    {
        try
        {
            // Kubernetes starts a log with an empty message, and some clients wait for it.
            if (framing is MessageFraming.Binary or MessageFraming.Base64) await SendPartAsync(default, true);
            long recordLeft = 0;
            for (var isCompleted = false; !isCompleted;)
            {
                var read = await reader.ReadAsync(cancellationToken);
                var rest = read.Buffer;
                while (!rest.IsEmpty)
                {
                    var length = rest.Length;
                    var isLast = true;
                    if (framing == MessageFraming.Lines)
                    {
                        var end = rest.PositionOf((byte)'\n');
                        (length, isLast) = end is { } found ? (rest.Slice(0, found).Length + 1, true) : (length, false);
                    }
                    else if (framing == MessageFraming.LengthPrefixed)
                    {
                        if (recordLeft == 0)
                        {
                            if (rest.Length < 4) break;
                            recordLeft = BinaryPrimitives.ReadInt32BigEndian(rest.Slice(0, 4).ToArray());
                            rest = rest.Slice(4);
                        }

                        length = Math.Min(recordLeft, rest.Length);
                        isLast = (recordLeft -= length) == 0;
                    }

                    await SendPartAsync(rest.Slice(0, length), isLast);
                    rest = rest.Slice(length);
                }

                reader.AdvanceTo(rest.Start, rest.End);
                isCompleted = read.IsCompleted;
            }

            await CloseAsync(socket, cancellationToken);
        }
        catch (Exception exception) when (IsDisconnect(exception))
        {
            // The client disconnected. The writer notices at its next flush.
        }

        await reader.CompleteAsync();

        ValueTask SendPartAsync(ReadOnlySequence<byte> part, bool isLast)
        {
            var bytes = part.IsSingleSegment ? part.First : part.ToArray();
            if (framing == MessageFraming.Base64) bytes = Encoding.ASCII.GetBytes(Convert.ToBase64String(bytes.Span));
            var type = framing is MessageFraming.Lines or MessageFraming.Base64
                ? WebSocketMessageType.Text : WebSocketMessageType.Binary;
            return socket.SendAsync(bytes, type, isLast, cancellationToken);
        }
    }

    private static Task CloseAsync(WebSocket socket, CancellationToken cancellationToken) =>
        socket.State is WebSocketState.Open or WebSocketState.CloseReceived
            ? socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, cancellationToken) : Task.CompletedTask;

    private static bool IsDisconnect(Exception exception) =>
        exception is WebSocketException or IOException or OperationCanceledException or ObjectDisposedException;
}
