using System.Net.WebSockets;
using ControlPlane.Agent;
using ControlPlane.Agent.Streams;
using ControlPlane.Api.Wire;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Cli.Hosting;

/// <summary>
/// Provides an agent's connections to the servers: the API over HTTPS, and WebSockets with the same credentials.
/// Renews those until it is disposed.
/// </summary>
internal sealed class AgentConnector : IAsyncDisposable
{
    // Long, because a stream cannot fail over, and a restarted server has a queue of handshakes.
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(30);

    private readonly ApiConnection _connection;
    private readonly ClientConfig _config;
    private readonly TaskSupervisor _tasks;
    private readonly PollInterval _pollInterval;

    public AgentConnector(NodeCredentials credentials, ILogger logger)
    {
        _config = credentials.Config;
        _pollInterval = credentials.PollInterval;
        _connection = ApiConnection.ForAgent(_config);
        Client = new HttpResourceClient(_connection);
        _tasks = new(logger, TimeProvider.System);
        _tasks.Run("node-certificate-renewal", stopping => credentials.RenewAsync(_connection, logger, stopping));
    }

    public HttpResourceClient Client { get; }

    /// <summary>Returns agent options that use these connections. The caller sets the remaining options.</summary>
    public AgentOptions Options(string dataDirectory) => new()
    {
        Client = Client,
        DataDirectory = dataDirectory,
        Servers = _config.Servers,
        ConnectStreamAsync = ConnectAsync,
        PollInterval = _pollInterval,
        OnServersKnown = servers => _connection.LearnServers(servers),
    };

    public async ValueTask DisposeAsync()
    {
        await _tasks.DisposeAsync();
        _connection.Dispose();
    }

    private async Task<WebSocket> ConnectAsync(Uri address, CancellationToken cancellationToken)
    {
        // During an outage only the API connection dials, which the watches keep retrying (ADR 60).
        if (address.AbsolutePath != PodSession.Path) await _connection.WhenReachable.WaitAsync(cancellationToken);
        return await ApiSockets.ConnectAsync(_config, address, ConnectTimeout, options =>
        {
            options.SetRequestHeader("Host", HttpHandlers.ResumableHostOf(address));
            // No keep-alive timeout for sessions: the server sends nothing while a user is reading a page of output.
            // TCP keepalive detects a dead server instead, which it does only while nothing else is sent.
            if (address.AbsolutePath == PodSession.Path) options.KeepAliveInterval = TimeSpan.Zero;
            else options.KeepAliveTimeout = TimeSpan.FromSeconds(15);
        }, cancellationToken);
    }
}
