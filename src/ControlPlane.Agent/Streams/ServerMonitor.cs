using ControlPlane.Api.Quantities;
using ControlPlane.Api.Wire;
using ControlPlane.Client.Http;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Streams;

/// <summary>
/// Moves the agent's connection when its server goes silent, is stale or requests it. The connection stays until
/// another server is ready, so an outage of all servers closes nothing.
/// </summary>
internal sealed class ServerMonitor(ApiConnection connection, TimeProvider time, ILogger logger)
{
    // The leader taints a node after about seven intervals (ADR 140). Intervals are counted and not timed, so an agent
    // that was suspended does not blame its server.
    private const int SilentIntervalsMax = 3;

    // A server cannot know that this agent fails to reach the target, and keeps asking.
    private static readonly TimeSpan MoveIntervalMin = TimeSpan.FromMinutes(1);

    // If no server was ready for this many intervals, the cluster has probably lost its quorum, so ask less often.
    private const int EagerSearchesMax = 5, SearchIntervals = 4;

    private volatile bool _expectsKeepAlives, _isStale;
    private int _staleCount;
    private int _silentCount;
    private string? _requested;

    /// <summary>Called with each message of the stream.</summary>
    public void OnMessage(AgentStreamMessage message)
    {
        Volatile.Write(ref _silentCount, 0);
        if (message.MoveTo is { } target) Volatile.Write(ref _requested, target);
        if (message.Settings is not { } settings) return;
        connection.Affinity!.Pace = Saturating.Seconds(Math.Clamp(settings.KeepAliveSeconds, 1, 60));
        _expectsKeepAlives = settings.KeepAliveSeconds > 0;
        _isStale = settings.IsStale;
    }

    /// <summary>Called when the stream has ended. The connection then searches for a server itself.</summary>
    public void OnClosed()
    {
        _expectsKeepAlives = false;
        _isStale = false;
        _requested = null;
    }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        for (long? movedAt = null; ;)
        {
            await Task.Delay(connection.Affinity!.Pace, time, cancellationToken);
            Interlocked.Increment(ref _silentCount);
            _staleCount = _isStale ? _staleCount + 1 : 0;
            if (_staleCount > EagerSearchesMax && _staleCount % SearchIntervals != 0) continue;
            if (MustLeave()) await LeaveAsync(cancellationToken);
            else if (Interlocked.Exchange(ref _requested, null) is { } url
                && !(movedAt is { } last && time.GetElapsedTime(last) < MoveIntervalMin)
                && connection.Servers.FirstOrDefault(server => server.AbsoluteUri == url) is { } target)
            {
                movedAt = time.GetTimestamp();
                await TryMoveAsync(target, () => true, cancellationToken);
            }
        }
    }

    private bool MustLeave() => _isStale || _expectsKeepAlives && Volatile.Read(ref _silentCount) >= SilentIntervalsMax;

    private async Task LeaveAsync(CancellationToken cancellationToken)
    {
        var left = connection.CurrentServer;
        var problem = _isStale ? "not current" : "not responding";
        foreach (var other in connection.Servers.Where(server => server != left && MustLeave()))
        {
            if (!await TryMoveAsync(other, MustLeave, cancellationToken)) continue;
            logger.LogWarning("server {Left} is {Problem}; moved to {Other}", left.Authority, problem, other.Authority);
            return;
        }
    }

    // A handshake continues after the timeout, and serves the next attempt.
    private async Task<bool> TryMoveAsync(Uri target, Func<bool> isWanted, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(connection.Affinity!.Pace, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        return await connection.TryMoveAsync(target, isWanted, either.Token);
    }
}
