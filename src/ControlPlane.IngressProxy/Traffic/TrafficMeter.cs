using System.Collections.Concurrent;
using ControlPlane.Api.Kinds.Ingresses;

namespace ControlPlane.IngressProxy.Traffic;

/// <summary>Counts requests by Service for <see cref="ServiceTraffic"/>. Only recording is thread-safe.</summary>
internal sealed class TrafficMeter(TimeProvider time)
{
    // Each report is a replicated write.
    public static readonly TimeSpan ReportInterval = TimeSpan.FromSeconds(10);

    /// <summary>The status of a request whose visitor left before the response, as in nginx.</summary>
    public const int ClientClosed = 499;

    // The busiest Services are reported. Their rows must fit the 256 KiB of an object's annotations.
    private const int ServicesMax = 1000;
    private const int ReportLengthMax = 224 * 1024;

    private readonly ConcurrentDictionary<string, long[]> _current = [];
    private readonly Queue<(long EndedAt, string Service, long[] Counts)> _past = [];
    private long _reportedAt;
    private string? _report;
    private bool _wasIdle;

    /// <param name="duration">Null if it is no latency, as for an upgraded connection or a canceled request.</param>
    public void Record(string serviceUid, int status, TimeSpan? duration, bool isAbandoned = false) => Add(
        _current.GetOrAdd(serviceUid, static _ => new long[ServiceTraffic.RowLength]), status, duration, isAbandoned);

    /// <summary>Returns a row's counts, and resets them. Thread-safe.</summary>
    public static long[] Drain(long[] counts)
    {
        var drained = new long[counts.Length];
        for (var index = 0; index < counts.Length; index++) drained[index] = Interlocked.Exchange(ref counts[index], 0);
        return drained;
    }

    /// <summary>Counts a request in a row. Thread-safe.</summary>
    public static void Add(long[] counts, int status, TimeSpan? duration, bool isAbandoned)
    {
        Interlocked.Increment(ref counts[ServiceTraffic.RequestsIndex]);
        if (status >= 500) Interlocked.Increment(ref counts[ServiceTraffic.ErrorsIndex]);
        if (isAbandoned) Interlocked.Increment(ref counts[ServiceTraffic.AbandonedIndex]);
        if (duration is not { TotalMilliseconds: var milliseconds }) return;
        Interlocked.Increment(ref counts[ServiceTraffic.IndexOf(milliseconds)]);
    }

    /// <summary>Returns the Lease's annotation. It changes once per interval, and not at all while idle.</summary>
    public string Report()
    {
        if (_report is not null && time.GetElapsedTime(_reportedAt) < ReportInterval) return _report;
        _reportedAt = time.GetTimestamp();
        while (_past.TryPeek(out var oldest) && time.GetElapsedTime(oldest.EndedAt) >= ServiceTraffic.Window)
        {
            _past.Dequeue();
        }

        var sums = new Dictionary<string, long[]>();
        foreach (var (service, counts) in _current)
        {
            var taken = Drain(counts);
            if (taken.Any(count => count > 0)) _past.Enqueue((_reportedAt, service, taken));
        }

        foreach (var (_, service, counts) in _past)
        {
            if (!sums.TryGetValue(service, out var sum)) sums[service] = sum = new long[counts.Length];
            for (var index = 0; index < counts.Length; index++) sum[index] += counts[index];
        }

        // Forgets deleted Services. The first request after a whole idle window may be lost to this race.
        foreach (var service in _current.Keys.Except(sums.Keys)) _current.TryRemove(service, out _);
        if (sums.Count == 0 && _wasIdle) return _report!;
        _wasIdle = sums.Count == 0;
        var busiest = sums.OrderByDescending(row => row.Value[ServiceTraffic.RequestsIndex]).Take(ServicesMax);
        var report = ServiceTraffic.Format(time.GetUtcNow(), busiest);
        return _report = report.Length > ReportLengthMax ? report[..report.LastIndexOf('\n', ReportLengthMax)] : report;
    }
}
