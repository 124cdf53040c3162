using System.Collections.Concurrent;
using System.Net;

namespace ControlPlane.IngressProxy.Upstreams;

/// <summary>
/// Passive outlier detection: an endpoint that could not be reached is avoided until it accepts the connection of a
/// probe, so no request pays for finding that out. Thread-safe.
/// </summary>
internal sealed class EndpointHealth(TimeProvider time)
{
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromSeconds(1);

    // No request has considered the endpoint for this long, so it has probably left its Service.
    private static readonly TimeSpan Retention = TimeSpan.FromMinutes(1);

    private readonly ConcurrentDictionary<IPEndPoint, Outlier> _outliers = new();

    public void Avoid(IPEndPoint endpoint)
    {
        if (!_outliers.TryAdd(endpoint, new() { CheckedAt = time.GetTimestamp() })) return;
        foreach (var entry in _outliers)
        {
            if (time.GetElapsedTime(entry.Value.CheckedAt) > Retention) _outliers.TryRemove(entry);
        }
    }

    /// <summary>Never waits. It starts a probe if one is due, so only endpoints that are in use are probed.</summary>
    public bool IsAvoided(IPEndPoint endpoint)
    {
        if (!_outliers.TryGetValue(endpoint, out var outlier)) return false;
        lock (outlier)
        {
            if (!outlier.Probe.IsCompleted || time.GetElapsedTime(outlier.CheckedAt) < ProbeInterval) return true;
            outlier.CheckedAt = time.GetTimestamp();
            outlier.Probe = ProbeAsync(endpoint);
            return true;
        }
    }

    private async Task ProbeAsync(IPEndPoint endpoint)
    {
        try
        {
            using var socket = await UpstreamConnection.ConnectAsync(endpoint, CancellationToken.None);
            _outliers.TryRemove(endpoint, out _);
        }
        catch (HttpRequestException)
        {
            // Still unreachable.
        }
    }

    private sealed class Outlier
    {
        public long CheckedAt { get; set; }

        public Task Probe { get; set; } = Task.CompletedTask;
    }
}
