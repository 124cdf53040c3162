using System.Collections.Concurrent;
using System.Globalization;
using System.Text;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Wire;

namespace ControlPlane.IngressProxy.Traffic;

/// <summary>The app to which a Service belongs.</summary>
internal sealed record ServedApp(string ServiceUid, string Namespace, string Name, bool LogsAllRequests)
{
    public static ServedApp? Of(Service service)
    {
        var metadata = service.Metadata;
        if (metadata.Labels?.GetValueOrDefault(AppLabels.App) is not { Length: > 0 } name) return null;
        var logsAll = metadata.Annotations?.GetValueOrDefault(ServiceTraffic.RequestLogAnnotation) == "true";
        return new(metadata.Uid, metadata.Namespace!, name, logsAll);
    }
}

/// <summary>
/// Collects the request counts and log lines of apps, and prints them as <c>@history TIME NAMESPACE APP SOURCE TEXT</c>
/// for the agent to store (ADR 232). A request never waits for the output. Only recording is thread-safe.
/// </summary>
internal sealed class AppRecorder(TimeProvider time)
{
    /// <summary>For each app and flush. Failures count separately, so that no other line displaces one.</summary>
    public const int LinesMax = 200;

    public static readonly TimeSpan FlushInterval = TimeSpan.FromSeconds(1);

    // Counts with errors are printed before their minute ends, because somebody is about to look.
    private const int FlushesPerErrorSample = 10;
    private const int IdleMinutesMax = 60;

    private readonly ConcurrentDictionary<string, Entry> _entries = [];
    private long _minute = AppSample.MinuteOf(time.GetUtcNow());
    private long _flushCount;

    public void Count(ServedApp app, int status, TimeSpan? duration, bool isAbandoned = false) =>
        TrafficMeter.Add(EntryOf(app).Counts, status, duration, isAbandoned);

    /// <param name="text">Printable, and on one line.</param>
    public void Log(ServedApp app, string text, bool isFailure)
    {
        var entry = EntryOf(app);
        lock (entry)
        {
            var count = isFailure ? ++entry.FailureCount : ++entry.OtherCount;
            if (count <= LinesMax) entry.Lines.Add((time.GetUtcNow(), text));
        }
    }

    /// <summary>Returns the lines to print. Call it once for each <see cref="FlushInterval"/>.</summary>
    /// <param name="isLast">Whether the proxy exits, so that the unfinished minute is due too.</param>
    public string Flush(bool isLast = false)
    {
        var output = new StringBuilder();
        var now = time.GetUtcNow();
        var minute = AppSample.MinuteOf(now);
        var areErrorsDue = ++_flushCount % FlushesPerErrorSample == 0;
        foreach (var (uid, entry) in _entries)
        {
            FlushLines(entry, output);
            var hasErrors = entry.Counts[ServiceTraffic.ErrorsIndex] > 0;
            if (!isLast && minute == _minute && !(areErrorsDue && hasErrors)) continue;

            var sample = new AppSample(AppSample.Traffic, _minute, TrafficMeter.Drain(entry.Counts));
            entry.IdleMinutes = sample.Values.Any(count => count > 0) ? 0 : entry.IdleMinutes + 1;
            if (entry.IdleMinutes == 0) Append(output, now, entry.App, HistoryQuery.Metrics, sample.Format());
            else if (entry.IdleMinutes > IdleMinutesMax) _entries.TryRemove(uid, out _);
        }

        _minute = minute;
        return output.ToString();
    }

    private Entry EntryOf(ServedApp app) => _entries.GetOrAdd(app.ServiceUid, static (_, app) => new Entry(app), app);

    private static void FlushLines(Entry entry, StringBuilder output)
    {
        lock (entry)
        {
            if (entry.FailureCount + entry.OtherCount - entry.Lines.Count is > 0 and var dropped)
            {
                entry.Lines.Add((entry.Lines[^1].Time, $"{dropped} more requests in this second were not logged"));
            }

            foreach (var (at, text) in entry.Lines) Append(output, at, entry.App, HistoryQuery.Router, text);
            entry.Lines.Clear();
            entry.FailureCount = 0;
            entry.OtherCount = 0;
        }
    }

    private static void Append(StringBuilder output, DateTimeOffset at, ServedApp app, string source, string text) =>
        output.Append(
            CultureInfo.InvariantCulture, $"@history {at.UtcDateTime:O} {app.Namespace} {app.Name} {source} {text}\n");

    private sealed class Entry(ServedApp app)
    {
        public ServedApp App => app;

        public long[] Counts { get; } = new long[ServiceTraffic.RowLength];

        public List<(DateTimeOffset Time, string Text)> Lines { get; } = [];

        public long FailureCount { get; set; }

        public long OtherCount { get; set; }

        public int IdleMinutes { get; set; }
    }
}
