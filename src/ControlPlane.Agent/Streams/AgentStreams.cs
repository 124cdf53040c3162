using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Net.WebSockets;
using ControlPlane.Agent.Usage;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Wire;

namespace ControlPlane.Agent.Streams;

/// <summary>
/// Keeps a stream open to every server, so that any of them can serve logs. The servers come from Endpoints
/// <c>default/kubernetes</c>, or from the configuration while that lists none.
/// </summary>
internal sealed class AgentStreams : IAsyncDisposable
{
    private readonly StreamSettings _settings;
    private readonly IReadOnlyList<string> _nodes;
    private readonly LogHandler _logs;
    private readonly SessionHandler _sessions;
    private readonly IUsageMeter _meter;
    private readonly Action<TimeSpan> _onGracePeriod;
    private readonly ConcurrentDictionary<Uri, TimeSpan> _gracePeriods = new();
    private readonly CancellationTokenSource _stopping = new();
    private readonly Dictionary<Uri, AgentStreamConnection> _connections = [];
    private volatile ImmutableList<Uri> _servers;
    private Task _discovery = Task.CompletedTask;

    /// <param name="onGracePeriod">Called with the shortest node grace period that any server announced.</param>
    public AgentStreams(StreamSettings settings, IReadOnlyList<string> nodes, LogHandler logs, SessionHandler sessions,
        IUsageMeter meter, Action<TimeSpan> onGracePeriod)
    {
        _sessions = sessions;
        _meter = meter;
        _onGracePeriod = onGracePeriod;
        _settings = settings;
        _nodes = nodes;
        _logs = logs;
        _servers = [.. settings.Servers];
    }

    /// <summary>The address of one API server, or null if none is known.</summary>
    public Uri? AnyServer => _servers.FirstOrDefault();

    public void Start() => _discovery = DiscoveryLoopAsync(_stopping.Token);

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _discovery;
        foreach (var connection in _connections.Values) await connection.DisposeAsync();
        _stopping.Dispose();
    }

    private async Task DiscoveryLoopAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                await ConnectAsync();
                _servers = await DiscoverAsync(cancellationToken);
                _settings.OnServersKnown([.. _servers]);
                await ConnectAsync();
                await Task.Delay(_settings.DiscoveryInterval.Current, _settings.Time, cancellationToken);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // Shutting down.
        }
    }

    private async Task ConnectAsync()
    {
        foreach (var server in _servers)
        {
            if (!_connections.ContainsKey(server))
            {
                _connections[server] = new(StreamAddress(server), _settings, _nodes, _logs, _sessions, _meter,
                    settings => OnServerSettings(server, settings));
            }
        }

        foreach (var gone in _connections.Keys.Where(server => !_servers.Contains(server)).ToList())
        {
            if (!_connections.Remove(gone, out var connection)) continue;
            await connection.DisposeAsync();
            _gracePeriods.TryRemove(gone, out _);
        }
    }

    // Any server can become the leader, so use the shortest grace period.
    private void OnServerSettings(Uri server, AgentSettings settings)
    {
        if (settings.NodeGraceSeconds <= 0) return;
        _gracePeriods[server] = Saturating.Seconds(settings.NodeGraceSeconds);
        _onGracePeriod(_gracePeriods.Values.Min());
    }

    private async Task<ImmutableList<Uri>> DiscoverAsync(CancellationToken cancellationToken)
    {
        try
        {
            var found = await _settings.Client.GetAsync(
                new ResourceKey(Endpoints.Resource, "default", "kubernetes"), cancellationToken);
            var servers = found.As<Endpoints>().Subsets
                .SelectMany(subset => subset.Addresses.SelectMany(address => subset.Ports.Select(
                    port => new UriBuilder(port.Name == "http" ? "http" : "https", address.Ip, port.Port).Uri)))
                .ToImmutableList();
            return servers.IsEmpty ? [.. _settings.Servers] : servers;
        }
        catch (Exception exception)
            when (exception is not OperationCanceledException || !cancellationToken.IsCancellationRequested)
        {
            // The Endpoints object does not exist yet, or the API is unavailable. Use the known servers.
            if (exception is ApiException { IsNotFound: true }) return [.. _settings.Servers];
            return _servers;
        }
    }

    private static Uri StreamAddress(Uri server) =>
        new UriBuilder(
            server)
        { Scheme = server.Scheme == Uri.UriSchemeHttp ? "ws" : "wss", Path = AgentStream.Path }.Uri;

    /// <summary>Connects without credentials, for servers that do not require any.</summary>
    public static async Task<WebSocket> ConnectAnonymouslyAsync(Uri address, CancellationToken cancellationToken)
    {
        var socket = new ClientWebSocket();
        try
        {
            await socket.ConnectAsync(address, cancellationToken);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
