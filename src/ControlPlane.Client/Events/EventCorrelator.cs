using System.Globalization;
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
/// <param name="run">Included in each name's hash, so that different runs produce different objects.</param>
internal sealed class EventCorrelator(string? host = null, string run = "")
{
    private const int DistinctMax = 10;
    private const int BurstMax = 25;
    private const int SeriesMax = 4096;
    private static readonly TimeSpan Window = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan RefillTime = TimeSpan.FromMinutes(5);

    private readonly Dictionary<string, Series> _series = [];
    private readonly Dictionary<string, SimilarEvents> _similar = [];
    private readonly Dictionary<string, TokenBucket> _buckets = [];

    /// <summary>
    /// Adds an occurrence to its series and returns the series, or null if the occurrence is rate-limited.
    /// </summary>
    public Series? Correlate(string component, PlanStep.Event occurrence, DateTimeOffset now)
    {
        ClearWhenFull();
        var budget = occurrence.Type == "Warning" ? occurrence.Reason : "";
        if (!IsAllowed($"{component}|{occurrence.Uid}|{occurrence.About}|{budget}", now)) return null;

        var aggregateKey = $"{component}|{run}{occurrence.Uid}|{occurrence.About}|{occurrence.FieldPath}"
            + $"{occurrence.Type}|{occurrence.Reason}";
        var isCombined = IsCombined(aggregateKey, occurrence.Message, now);
        var key = isCombined ? aggregateKey : $"{aggregateKey}|{occurrence.Message}";
        var message = isCombined ? $"(combined from similar events): {occurrence.Message}" : occurrence.Message;
        if (_series.TryGetValue(key, out var series)) series.Repeat(message, now);
        else _series[key] = series = new(component, host, occurrence, StableHash.Of(key), message, now);
        return series;
    }

    private bool IsAllowed(string key, DateTimeOffset now)
    {
        var bucket = _buckets.GetValueOrDefault(key, new(BurstMax, now));
        var refilled = Math.Min(BurstMax, bucket.Left + Math.Max(0, (now - bucket.At) / RefillTime));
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

    // Clearing is safe: a repeat is treated as new, but its deterministic name still finds the stored Event.
    private void ClearWhenFull()
    {
        if (_series.Count > SeriesMax) _series.Clear();
        if (_similar.Count > SeriesMax) _similar.Clear();
        if (_buckets.Count > SeriesMax) _buckets.Clear();
    }

    private readonly record struct TokenBucket(double Left, DateTimeOffset At);

    private sealed class SimilarEvents
    {
        public HashSet<string> Messages { get; } = [];

        public DateTimeOffset Last { get; set; }
    }

    /// <summary>The state of one Event object: its message, count, and first and last time.</summary>
    internal sealed class Series(string component, string? host, PlanStep.Event occurrence, ulong hash, string message,
        DateTimeOffset first)
    {
        public string Component => component;

        public string Reason => occurrence.Reason;

        /// <summary>Events about cluster-scoped objects are stored in <c>default</c>.</summary>
        public string Namespace => occurrence.About.Namespace ?? "default";

        /// <summary>The object's name plus a hash of the event, which is stable across leader changes.</summary>
        public string Name { get; } = $"{occurrence.About.Name}.{hash.ToString("x16", CultureInfo.InvariantCulture)}";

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

        /// <summary>Adds the count that a previous leader recorded.</summary>
        public void ContinueFrom(Event before)
        {
            Count += before.Count ?? 1;
            First = before.FirstTimestamp ?? First;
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
