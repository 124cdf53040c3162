using System.Collections.Concurrent;
using System.Net.WebSockets;
using ControlPlane.Agent.Usage;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Wire;
using ControlPlane.Platform;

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
    private readonly TaskSupervisor _tasks;
    private readonly Dictionary<Uri, AgentStreamConnection> _connections = [];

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
        _tasks = new(settings.Logger, settings.Time);
    }

    public void Start() => _tasks.Run("server-discovery", DiscoveryLoopAsync);

    public async ValueTask DisposeAsync()
    {
        await _tasks.DisposeAsync();
        foreach (var connection in _connections.Values) await connection.DisposeAsync();
    }

    private async Task DiscoveryLoopAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await ConnectAsync();
            if (await DiscoverAsync(cancellationToken) is { } listed) _settings.Servers.Set(listed);
            await ConnectAsync();
            await Task.Delay(_settings.DiscoveryInterval.Current, _settings.Time, cancellationToken);
        }
    }

    private async Task ConnectAsync()
    {
        var servers = _settings.Servers.All;
        foreach (var server in servers)
        {
            if (!_connections.ContainsKey(server))
            {
                _connections[server] = new(StreamAddress(server), _settings, _nodes, _logs, _sessions, _meter,
                    settings => OnServerSettings(server, settings));
            }
        }

        foreach (var gone in _connections.Keys.Where(server => !servers.Contains(server)).ToList())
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

    /// <returns>Null if the API is unavailable.</returns>
    private async Task<List<Uri>?> DiscoverAsync(CancellationToken cancellationToken)
    {
        try
        {
            var found = await _settings.Client.GetAsync(
                new ResourceKey(Endpoints.Resource, "default", "kubernetes"), cancellationToken);

            // A server that is not ready keeps its stream, so that it can serve logs as soon as it is back.
            return
            [
                .. (from subset in found.As<Endpoints>().Subsets
                    from address in subset.Addresses.Concat(subset.NotReadyAddresses)
                    from port in subset.Ports
                    orderby subset.Addresses.IsEmpty
                    select new UriBuilder(port.Name == "http" ? "http" : "https", address.Ip, port.Port).Uri)
                    .Distinct(),
            ];
        }
        catch (Exception exception)
            when (exception is not OperationCanceledException || !cancellationToken.IsCancellationRequested)
        {
            return exception is ApiException { IsNotFound: true } ? [] : null;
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
