using ControlPlane.Replica;
using ControlPlane.Store;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.Context;

/// <summary>
/// Decides whether this server is stale: it cannot complete a linearizable read, because it has no quorum or does not
/// apply what the cluster commits (ADR 163). It counts rounds, so a pause of the process alone does not make it stale.
/// </summary>
internal sealed class StalenessMonitor(IReplicatedStore store, TimeProvider time)
{
    public static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    // An overloaded server that still applies changes gets this many times longer, since moving its clients adds load.
    private const int ProgressFactor = 4;

    // A server that is current reads only in every second round.
    private const int RestRounds = 1;

    private readonly Lock _lock = new();

    // Not disposed: it has no timer, and watches may still use its token.
    private volatile CancellationTokenSource _current = new();
    private volatile string? _reason;
    private Task? _read;
    private Revision _revision;
    private TimeSpan _unconfirmed;
    private int _restRounds;

    /// <summary>Why this server is stale, or null if it is not.</summary>
    public string? Reason => _reason;

    /// <summary>Returns a token that is canceled when this server becomes stale.</summary>
    /// <exception cref="ApiException">503 if it already is.</exception>
    public CancellationToken RequireCurrent()
    {
        var token = _current.Token;
        if (_reason is not { } reason) return token;
        throw ApiErrors.ServiceUnavailable($"this server is not current: {reason}; use another server, or try again");
    }

    /// <summary>Rejects a write that another server could carry out. Without a leader, it waits for one.</summary>
    /// <exception cref="ApiException">503.</exception>
    public void RequireWritable()
    {
        if (store.Leadership is { Leader: not null, IsLeader: false }) RequireCurrent();
    }

    /// <param name="timeout">How long a read may stay unconfirmed. It must outlast an election.</param>
    public async Task RunAsync(TimeSpan timeout, ILogger logger, CancellationToken cancellationToken)
    {
        for (string? logged = null; ;)
        {
            await time.WaitForRoundAsync(Interval, cancellationToken);
            lock (_lock) Check(timeout, cancellationToken);
            var reason = _reason;
            if (reason == logged) continue;
            logged = reason;
            if (reason is null) logger.LogInformation("this server is current again");
            else logger.LogWarning("this server is not current, and serves no watches: {Reason}", reason);
        }
    }

    /// <summary>Runs one round. Calls must not overlap.</summary>
    public void Check(TimeSpan timeout, CancellationToken cancellationToken)
    {
        var hasProgressed = store.Latest.Revision != _revision;
        _revision = store.Latest.Revision;

        // The clients of a single server have nowhere else to go.
        if (_read is { IsCompletedSuccessfully: true } || _reason is null && store.Members.Count <= 1)
        {
            _read = null;
            _unconfirmed = TimeSpan.Zero;
            _restRounds = RestRounds;
        }
        else if (_read is not null && !IsWaitingForSlowMember())
        {
            _unconfirmed += hasProgressed ? Interval / ProgressFactor : Interval;
        }

        var isDue = _read is null ? _restRounds-- <= 0 : _read.IsFaulted || _read.IsCanceled;
        if (isDue)
        {
            // The failure of the last read is expected, and is reported as staleness.
            _ = _read?.Exception;
            _read = ReadAsync(cancellationToken);
        }

        SetReason(_unconfirmed < timeout ? null : FindCause());
    }

    // Recovers without waiting for the next round, because clients write as soon as a cluster has formed.
    private async Task ReadAsync(CancellationToken cancellationToken)
    {
        await store.ReadAsync(cancellationToken);
        lock (_lock)
        {
            _unconfirmed = TimeSpan.Zero;
            SetReason(null);
        }
    }

    // No server can complete a read meanwhile, so moving clients would not help. The wait is bounded (ADR 196).
    private bool IsWaitingForSlowMember() => store.Members.Any(member => member.IsAwaited);

    private string FindCause()
    {
        var leadership = store.Leadership;
        if (store.Members.Any(member => member.IsDiskFull && member.Id == leadership.Self)) return "its disk is full";
        return leadership.Leader is null ? "it has no quorum" : "it does not keep up with the leader";
    }

    private void SetReason(string? reason)
    {
        var wasStale = _reason is not null;
        if (wasStale && reason is null) _current = new();
        _reason = reason;
        if (!wasStale && reason is not null) _ = _current.CancelAsync();
    }
}
