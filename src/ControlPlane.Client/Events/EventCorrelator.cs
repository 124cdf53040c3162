using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Events;

namespace ControlPlane.Client.Events;

/// <summary>
/// Maps occurrences to Event objects, as client-go's correlator does. A repeated message increments the count, more
/// than ten distinct messages for one reason are aggregated, and each object is rate-limited to a burst of 25 and then
/// one event per five minutes. Each reason for a warning has a budget of its own, so that no other event crowds it out.
/// </summary>
/// <remarks>Not thread-safe. Only the recorder's loop uses it.</remarks>
/// <param name="host">The source host of the events, or null.</param>
internal sealed class EventCorrelator(string? host = null)
{
    private const int DistinctMax = 10;
    private const int BurstMax = 25;
    private const int SeriesMax = 4096;
    private const int HashBitCount = 16;
    private static readonly TimeSpan Window = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan RefillTime = TimeSpan.FromMinutes(5);

    // The server has deleted the Event by then.
    private static readonly TimeSpan SeriesLifetime = TimeSpan.FromHours(1);
    private static readonly TimeSpan SweepInterval = TimeSpan.FromMinutes(1);

    private readonly Dictionary<string, Series> _series = [];
    private readonly Dictionary<string, SimilarEvents> _similar = [];
    private readonly Dictionary<string, TokenBucket> _buckets = [];
    private ulong _lastStamp;
    private DateTimeOffset _sweptAt;

    /// <summary>The number of series, groups of similar events and budgets that are remembered.</summary>
    public int EntryCount => _series.Count + _similar.Count + _buckets.Count;

    /// <summary>
    /// Adds an occurrence to its series and returns the series, or null if the occurrence is rate-limited.
    /// </summary>
    public Series? Correlate(string component, PlanStep.Event occurrence, DateTimeOffset now)
    {
        ForgetExpired(now);
        ClearWhenFull();
        var budget = occurrence.Type == "Warning" ? occurrence.Reason : "";
        if (!IsAllowed($"{component}|{occurrence.Uid}|{occurrence.About}|{budget}", now)) return null;

        var aggregateKey = $"{component}|{occurrence.Uid}|{occurrence.About}|{occurrence.FieldPath}"
            + $"{occurrence.Type}|{occurrence.Reason}";
        var isCombined = IsCombined(aggregateKey, occurrence.Message, now);
        var key = isCombined ? aggregateKey : $"{aggregateKey}|{occurrence.Message}";
        var message = isCombined ? $"(combined from similar events): {occurrence.Message}" : occurrence.Message;
        if (_series.TryGetValue(key, out var series)) series.Repeat(message, now);
        else _series[key] = series = new(component, host, occurrence, NextSuffix(key, now), message, now);
        return series;
    }

    // As in Kubernetes, the Unix time in nanoseconds, so that an object's events are listed in order. The lowest bits
    // are a hash, which separates the events of different recorders.
    private ulong NextSuffix(string key, DateTimeOffset now)
    {
        var nanoseconds = (ulong)Math.Max(0, (now - DateTimeOffset.UnixEpoch).Ticks) * TimeSpan.NanosecondsPerTick;
        _lastStamp = Math.Max(_lastStamp + 1, nanoseconds >> HashBitCount);
        return (_lastStamp << HashBitCount) | (ushort)StableHash.Of(key);
    }

    private bool IsAllowed(string key, DateTimeOffset now)
    {
        var bucket = _buckets.GetValueOrDefault(key, new(BurstMax, now));
        var refilled = bucket.LeftAt(now);
        var isAllowed = refilled >= 1;
        _buckets[key] = new(isAllowed ? refilled - 1 : refilled, now);
        return isAllowed;
    }

    private bool IsCombined(string key, string message, DateTimeOffset now)
    {
        if (!_similar.TryGetValue(key, out var similar) || now - similar.Last > Window) _similar[key] = similar = new();
        similar.Last = now;
        if (similar.Messages.Count < DistinctMax) similar.Messages.Add(message);
        return !similar.Messages.Contains(message);
    }

    // Most objects are short-lived, and would otherwise fill the tables.
    private void ForgetExpired(DateTimeOffset now)
    {
        if ((now - _sweptAt).Duration() < SweepInterval) return;
        _sweptAt = now;
        RemoveWhere(_series, series => now - series.Last > SeriesLifetime);
        RemoveWhere(_similar, similar => now - similar.Last > Window);
        RemoveWhere(_buckets, bucket => bucket.LeftAt(now) >= BurstMax);
    }

    private static void RemoveWhere<T>(Dictionary<string, T> table, Func<T, bool> isExpired)
    {
        foreach (var (key, value) in table)
        {
            if (isExpired(value)) table.Remove(key);
        }
    }

    // A repeat of a forgotten series becomes a new Event, so the recent series are kept.
    private void ClearWhenFull()
    {
        if (_series.Count > SeriesMax)
        {
            var oldest = _series.OrderBy(entry => entry.Value.Last).Take(SeriesMax / 2).ToList();
            foreach (var (key, _) in oldest) _series.Remove(key);
        }

        if (_similar.Count > SeriesMax) _similar.Clear();
        if (_buckets.Count > SeriesMax) _buckets.Clear();
    }

    private readonly record struct TokenBucket(double Left, DateTimeOffset At)
    {
        public double LeftAt(DateTimeOffset now) => Math.Min(BurstMax, Left + Math.Max(0, (now - At) / RefillTime));
    }

    private sealed class SimilarEvents
    {
        public HashSet<string> Messages { get; } = [];

        public DateTimeOffset Last { get; set; }
    }

    /// <summary>The state of one Event object: its message, count, and first and last time.</summary>
    internal sealed class Series(string component, string? host, PlanStep.Event occurrence, ulong suffix,
        string message, DateTimeOffset first)
    {
        public string Component => component;

        public string Reason => occurrence.Reason;

        /// <summary>Events about cluster-scoped objects are stored in <c>default</c>.</summary>
        public string Namespace => occurrence.About.Namespace ?? "default";

        public string Name { get; } = $"{occurrence.About.Name}.{suffix:x16}";

        public int Count { get; private set; } = 1;

        public string Message { get; private set; } = message;

        public DateTimeOffset First { get; private set; } = first;

        public DateTimeOffset Last { get; private set; } = first;

        public bool IsWritten { get; set; }

        public void Repeat(string message, DateTimeOffset now)
        {
            Count++;
            Message = message;
            Last = now;
        }

        public void Reset()
        {
            IsWritten = false;
            Count = 1;
            First = Last;
        }

        public Event ToEvent() => new()
        {
            Metadata = new() { Name = Name, Namespace = Namespace },
            InvolvedObject = new()
            {
                Kind = occurrence.About.Resource.Kind.Kind,
                Namespace = occurrence.About.Namespace,
                Name = occurrence.About.Name,
                Uid = occurrence.Uid,
                ApiVersion = occurrence.About.Resource.Kind.ApiVersion,
                ResourceVersion = occurrence.ResourceVersion,
                FieldPath = occurrence.FieldPath,
            },
            Reason = occurrence.Reason,
            Message = Message,
            Source = new() { Component = component, Host = host },
            FirstTimestamp = First,
            LastTimestamp = Last,
            Count = Count,
            Type = occurrence.Type,
            ReportingComponent = component,
            ReportingInstance = host ?? "",
        };
    }
}
