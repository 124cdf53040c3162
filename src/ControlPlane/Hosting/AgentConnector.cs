using System.Net.WebSockets;
using ControlPlane.Agent;
using ControlPlane.Api.Wire;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;

namespace ControlPlane.Hosting;

/// <summary>
/// Provides an agent's connections to the servers: the API over HTTPS, and WebSockets with the same credentials.
/// </summary>
internal sealed class AgentConnector : IDisposable
{
    private readonly ApiConnection _connection;
    private readonly ClientConfig _config;
    private readonly HttpMessageInvoker _sockets;

    public AgentConnector(ClientConfig config)
    {
        _config = config;
        _connection = new ApiConnection(config);
        Client = new HttpResourceClient(_connection);
        _sockets = new HttpMessageInvoker(
            new SocketsHttpHandler { ConnectTimeout = TimeSpan.FromSeconds(15), SslOptions = ClientTls.Of(config) });
    }

    public HttpResourceClient Client { get; }

    /// <summary>Returns agent options that use these connections. The caller sets the remaining options.</summary>
    public AgentOptions Options(string dataDirectory) => new()
    {
        Client = Client,
        DataDirectory = dataDirectory,
        Servers = _config.Servers,
        ConnectStreamAsync = ConnectAsync,
        OnServersKnown = servers => _connection.LearnServers(servers),
    };

    public void Dispose()
    {
        _sockets.Dispose();
        _connection.Dispose();
    }

    private async Task<WebSocket> ConnectAsync(Uri address, CancellationToken cancellationToken)
    {
        var socket = new ClientWebSocket();
        socket.Options.KeepAliveInterval = TimeSpan.FromSeconds(15);

        // No keep-alive timeout for sessions: the server sends nothing while a user is reading a page of output.
        if (address.AbsolutePath != PodSession.Path) socket.Options.KeepAliveTimeout = TimeSpan.FromSeconds(15);
        if (_config.BearerToken is { } token) socket.Options.SetRequestHeader("Authorization", $"Bearer {token()}");
        try
        {
            await socket.ConnectAsync(address, _sockets, cancellationToken);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
