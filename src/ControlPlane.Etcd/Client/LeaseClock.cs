using System.Collections.Concurrent;
using ControlPlane.Etcd.Protocol;
using ControlPlane.Store;
using Grpc.Core;

namespace ControlPlane.Etcd.Client;

/// <summary>
/// Tracks the remaining TTL of leases locally, from grant, renewal and TTL responses. etcd does not notify clients of
/// an expiry, so a lease that has expired locally is queried before it is removed.
/// </summary>
internal sealed class LeaseClock(EtcdEndpoints endpoints, Mirror mirror, EtcdStoreOptions options)
{
    private static readonly TimeSpan SweepInterval = TimeSpan.FromMilliseconds(500);

    // The delay before a lease is queried again if etcd does not respond.
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    /// <summary>The expiry timestamp of each lease, or 0 if etcd must be queried for it.</summary>
    private readonly ConcurrentDictionary<LeaseId, long> _deadlines = new();

    /// <summary>Returns the remaining TTL, or null if the lease is unknown.</summary>
    public TimeSpan? Remaining(LeaseId lease)
    {
        if (mirror.View.Value.GetLease(lease) is not { } found) return null;
        if (!_deadlines.TryGetValue(lease, out var end) || end == 0)
        {
            return TimeSpan.FromSeconds(found.TimeToLiveSeconds);
        }

        var left = options.TimeProvider.GetElapsedTime(options.TimeProvider.GetTimestamp(), end);
        return left > TimeSpan.Zero ? left : TimeSpan.Zero;
    }

    /// <summary>
    /// Restarts the countdown. It never expires earlier than etcd's, which started before the response arrived.
    /// </summary>
    public void Renewed(LeaseId lease, TimeSpan timeToLive)
    {
        var ticks = Math.Min(timeToLive.TotalSeconds * options.TimeProvider.TimestampFrequency, long.MaxValue / 2);
        _deadlines[lease] = options.TimeProvider.GetTimestamp() + (long)ticks;
    }

    public void Remove(LeaseId lease) => _deadlines.TryRemove(lease, out _);

    /// <summary>Registers a lease that another client granted and that a record refers to.</summary>
    public void Seen(LeaseId lease) => _deadlines.TryAdd(lease, 0);

    /// <summary>Runs until canceled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(SweepInterval, options.TimeProvider);
        try
        {
            while (await timer.WaitForNextTickAsync(cancellationToken))
            {
                var now = options.TimeProvider.GetTimestamp();
                foreach (var (lease, end) in _deadlines)
                {
                    if (end <= now) await RefreshAsync(lease, end, cancellationToken);
                }
            }
        }
        catch (OperationCanceledException)
        {
            return;
        }
    }

    private async Task RefreshAsync(LeaseId lease, long end, CancellationToken cancellationToken)
    {
        try
        {
            var response = await endpoints.Current.Leases.LeaseTimeToLiveAsync(
                new LeaseTimeToLiveRequest { ID = lease.Value }, deadline: EtcdDeadlines.Deadline(
                    options.RequestTimeout),
                cancellationToken: cancellationToken);
            if (response.TTL > 0)
            {
                mirror.RecordLease(lease, response.GrantedTTL);
                // etcd rounds the TTL down to whole seconds.
                Renewed(lease, TimeSpan.FromSeconds(response.TTL + 1));
                return;
            }

            // If the deletion of its keys has not arrived yet, the lease is queried again later. A concurrent renewal
            // takes precedence.
            if (response.TTL == 0 || !mirror.TryRemoveLease(lease)) return;
            _deadlines.TryRemove(new KeyValuePair<LeaseId, long>(lease, end));
        }
        catch (RpcException) when (!cancellationToken.IsCancellationRequested)
        {
            Renewed(lease, RetryDelay);
        }
    }
}
