using System.Collections.Concurrent;
using System.Net.WebSockets;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Usage;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Wire;

namespace ControlPlane.Agent.Streams;

/// <summary>
/// Keeps one stream open on the API connection, or one to every server while they cannot relay (ADR 4). The servers
/// come from Endpoints <c>default/kubernetes</c>, or from the configuration while that lists none.
/// </summary>
internal sealed class AgentStreams : IAgentComponent, IAsyncDisposable
{
    private readonly StreamSettings _settings;
    private readonly IReadOnlyList<string> _nodes;
    private readonly LogHandler _logs;
    private readonly SessionHandler _sessions;
    private readonly IUsageMeter _meter;
    private readonly Action<TimeSpan> _onGracePeriod;
    private readonly ConcurrentDictionary<Uri, AgentSettings> _announced = new();
    private readonly TaskSupervisor _tasks;
    private readonly Dictionary<Uri, AgentStreamConnection> _connections = [];

    // One pending signal suffices, since the reader uses the latest servers.
    private readonly Signal _discovered = new();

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

    public Task ServeAsync(CancellationToken stopping)
    {
        _tasks.Run("agent-streams", ConnectLoopAsync);
        _tasks.Run("server-discovery", DiscoveryLoopAsync);
        return Task.CompletedTask;
    }

    public ValueTask DisposeAsync() => _tasks.DisposeAsync();

    private async Task DiscoveryLoopAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            if (await DiscoverAsync(cancellationToken) is { } listed) _settings.Servers.Set(listed);
            _discovered.Set();
            await Task.Delay(_settings.DiscoveryInterval.Current, _settings.Time, cancellationToken);
        }
    }

    private async Task ConnectLoopAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            if (_settings.Connection is not null) await UseOneStreamAsync(cancellationToken);
            try
            {
                _discovered.TryReset();
                do
                {
                    await ConnectAsync(_settings.Servers.All);
                    await _discovered.WaitAsync(cancellationToken);
                }
                while (!CanUseOneStream());
            }
            finally
            {
                await ConnectAsync([]);
            }
        }
    }

    /// <summary>Returns when the server announces that it does not relay.</summary>
    private async Task UseOneStreamAsync(CancellationToken cancellationToken)
    {
        var insufficient = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var stream = Open(null, settings =>
        {
            if (settings.NodeGraceSeconds > 0) _onGracePeriod(Saturating.Seconds(settings.NodeGraceSeconds));
            if (!settings.Relays) insufficient.TrySetResult();
        });
        await insufficient.Task.WaitAsync(cancellationToken);
    }

    private bool CanUseOneStream() => _settings.Connection is not null && !_announced.IsEmpty
        && _announced.Values.All(settings => settings.Relays) && !_connections.Values.Any(one => one.HasRequests);

    private AgentStreamConnection Open(Uri? server, Action<AgentSettings> onSettings) =>
        new(server, _settings, _nodes, _logs, _sessions, _meter, onSettings, _tasks.Stopping);

    private async Task ConnectAsync(IReadOnlyList<Uri> servers)
    {
        foreach (var server in servers.Where(server => !_connections.ContainsKey(server)))
        {
            _connections[server] = Open(server, settings => OnServerSettings(server, settings));
        }

        foreach (var gone in _connections.Keys.Except(servers).ToList())
        {
            if (!_connections.Remove(gone, out var connection)) continue;
            await connection.DisposeAsync();
            _announced.TryRemove(gone, out _);
        }
    }

    // Any server can become the leader, so use the shortest grace period.
    private void OnServerSettings(Uri server, AgentSettings settings)
    {
        if (settings.NodeGraceSeconds <= 0) return;
        _announced[server] = settings;
        _onGracePeriod(Saturating.Seconds(_announced.Values.Min(one => one.NodeGraceSeconds)));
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
                    orderby !subset.Addresses.Contains(address)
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
