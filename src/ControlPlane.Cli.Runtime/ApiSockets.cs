using System.Net;
using System.Net.WebSockets;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;

namespace ControlPlane.Cli.Runtime;

/// <summary>Opens WebSockets to a server.</summary>
internal static class ApiSockets
{
    private static readonly TimeSpan UpgradeTimeout = TimeSpan.FromMinutes(1);

    public static async Task<WebSocket> ConnectAsync(ClientConfig config, Uri address, TimeSpan connectTimeout,
        Action<ClientWebSocketOptions> configure, CancellationToken cancellationToken)
    {
        // A handler per socket picks up rotated CAs. An upgraded connection outlives its handler.
        using var http = new HttpMessageInvoker(HttpHandlers.Create(
            ClientTls.Of(config), HttpHandlers.ProxyFor(address), handler =>
            {
                handler.ConnectTimeout = connectTimeout;
                handler.ConnectCallback = DialAsync;
            }));
        var socket = new ClientWebSocket();
        socket.Options.KeepAliveInterval = TimeSpan.FromSeconds(15);
        socket.Options.CollectHttpResponseDetails = true;
        configure(socket.Options);
        if (config.BearerToken?.Invoke() is { Length: > 0 } token)
        {
            socket.Options.SetRequestHeader("Authorization", $"Bearer {token}");
        }

        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(connectTimeout + UpgradeTimeout);
        try
        {
            await socket.ConnectAsync(address, http, deadline.Token);
            return socket;
        }
        catch (OperationCanceledException)
            when (deadline.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            socket.Dispose();
            throw new WebSocketException($"{address.GetLeftPart(UriPartial.Path)} did not respond; check the server");
        }
        catch (WebSocketException failure) when (socket.HttpStatusCode == HttpStatusCode.Forbidden)
        {
            socket.Dispose();
            var denial = new HttpRequestException(failure.Message, null, HttpStatusCode.Forbidden);
            throw new WebSocketException(failure.WebSocketErrorCode, failure.Message, denial);
        }
        catch (WebSocketException failure) when (failure.InnerException is not null)
        {
            // Its own message is only "Unable to connect to the remote server".
            socket.Dispose();
            var cause = failure.GetBaseException().Message.TrimEnd('.');
            throw new WebSocketException(failure.WebSocketErrorCode,
                $"{failure.Message.TrimEnd('.')}: {cause}.", failure.InnerException);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Returns whether the server has rejected the connection for lack of a permission.</summary>
    public static bool IsDenied(WebSocketException failure) =>
        failure.InnerException is HttpRequestException { StatusCode: HttpStatusCode.Forbidden };

    private static ValueTask<Stream> DialAsync(
        SocketsHttpConnectionContext context, CancellationToken cancellationToken) =>
        HttpHandlers.DialAsync(
            context, socket => TcpKeepAlive.Enable(socket, idleSeconds: 10, probeSeconds: 3), cancellationToken);
}
