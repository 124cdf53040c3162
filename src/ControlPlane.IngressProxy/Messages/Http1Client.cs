using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.IngressProxy.Messages;

/// <summary>A connection feature with what Kestrel does not tell about an HTTP/1 client.</summary>
internal sealed class Http1Client : IDuplexPipe
{
    private readonly RequestHeadReader _input;
    private readonly Func<bool> _isDraining;

    private Http1Client(ConnectionContext connection, Func<bool> isDraining)
    {
        _input = new(connection.Transport.Input);
        Output = connection.Transport.Output;
        InputClosed = connection.ConnectionClosed;
        _isDraining = isDraining;
    }

    public PipeReader Input => _input;

    public PipeWriter Output { get; }

    /// <summary>The request line and headers of the current request, as the client sent them, in Latin-1.</summary>
    public string Head { get; private set; } = "";

    /// <summary>Canceled when the client has closed its sending side. It may still wait for a response.</summary>
    public CancellationToken InputClosed { get; }

    /// <summary>The connection middleware, which must come after TLS.</summary>
    /// <param name="isDraining">Whether responses should tell the client to use a new connection.</param>
    public static async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next, Func<bool> isDraining)
    {
        var transport = connection.Transport;
        var client = new Http1Client(connection, isDraining);
        connection.Features.Set(client);

        // Kestrel aborts the request at a FIN. Let it see only a connection that is reset or closed.
        var broken = new CancellationTokenSource();
        var socket = connection.Features.Get<IConnectionSocketFeature>()!.Socket;
        void Check(object? state)
        {
            if (!socket.Connected) _ = broken.CancelAsync();
        }

        connection.Features.Get<IConnectionHeartbeatFeature>()!.OnHeartbeat(Check, client);
        using var closing = client.InputClosed.UnsafeRegister(Check, null);
        connection.Transport = client;
        connection.ConnectionClosed = broken.Token;
        try
        {
            await next(connection);
        }
        finally
        {
            connection.Transport = transport;
            connection.ConnectionClosed = client.InputClosed;
        }
    }

    /// <summary>Runs the handler for one request of this connection.</summary>
    public async Task HandleAsync(HttpContext context, RequestDelegate handler)
    {
        if ((Head = _input.DequeueHead()) == "")
        {
            context.Abort();
            return;
        }

        context.Response.OnStarting(() =>
        {
            CloseIfNeeded(context);
            return Task.CompletedTask;
        });
        await handler(context);
        if (context.Request.CheckTrailersAvailable() && context.Response.StatusCode != 101) _input.ExpectHead();
        else if (!context.Response.HasStarted) context.Response.Headers.Connection = "close";
    }

    // After a body that is not read to its end, the start of the next request is unknown.
    private void CloseIfNeeded(HttpContext context)
    {
        if (context.Response.StatusCode == 101) return;
        if (_isDraining() || !context.Request.CheckTrailersAvailable()) context.Response.Headers.Connection = "close";
    }
}
