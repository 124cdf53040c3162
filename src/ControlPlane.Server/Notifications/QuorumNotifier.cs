using Microsoft.Extensions.Logging;

namespace ControlPlane.Server.Notifications;

/// <summary>
/// Posts that this server has no leader, which no leader can do. It runs on every server. Not thread-safe.
/// </summary>
/// <param name="findTarget">Reads this server's own copy, without a quorum.</param>
internal sealed class QuorumNotifier(
    string server, Func<bool> hasLeader, Func<NotificationTarget?> findTarget, TimeProvider time, ILogger logger)
{
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    /// <summary>An election takes seconds, and so does a restart of all servers.</summary>
    public static readonly TimeSpan Delay = TimeSpan.FromMinutes(1);

    private TimeSpan? _lostAt;
    private bool _isPosted;

    public Func<Uri, OutboundUrl> Connect { get; init; } = url => OutboundUrl.At(url, time);

    /// <summary>Posts a change. Call it at each <see cref="Interval"/>, which also retries a failed post.</summary>
    public async Task CheckAsync(CancellationToken stop)
    {
        _lostAt = hasLeader() ? null : _lostAt ?? time.GetUptime();
        var hasChanged = _isPosted ? _lostAt is null : time.GetUptime() - _lostAt >= Delay;
        if (!hasChanged || findTarget() is not { } target) return;
        var message = _isPosted
            ? SlackMessage.LeaderReturned(target.Name, server)
            : SlackMessage.NoLeader(target.Name, server);
        using var webhook = Connect(target.Url);
        if (await webhook.PostAsync(message, stop) is { } error)
        {
            logger.LogDebug("cannot post a notification: {Reason}", error);
            return;
        }

        _isPosted = !_isPosted;
    }
}
