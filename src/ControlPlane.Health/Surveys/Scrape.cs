using System.Globalization;
using System.Text.RegularExpressions;

namespace ControlPlane.Health.Surveys;

/// <summary>The series of a metrics page that have at most one label.</summary>
/// <param name="sent">When the page was requested, on this host's clock.</param>
internal sealed partial class Scrape(string page, DateTimeOffset sent, DateTimeOffset received)
{
    // The series into which a server merges those beyond a metric's limit.
    private const string OverflowKey = "otel_metric_overflow";

    private readonly ILookup<string, (string Key, string Label, double Value)> _series =
        Sample().Matches(page).ToLookup(line => line.Groups["name"].Value, Parse);

    public bool IsLeader => this["controlplane_raft_is_leader"] == 1;

    public bool HasLeader => this["controlplane_raft_has_leader"] == 1;

    /// <summary>False for a release that does not report its clock, disk and certificates.</summary>
    public bool HasHostMetrics => this["controlplane_time_seconds"] is not null;

    /// <summary>The Unix time of the response, on this host's clock.</summary>
    public double Now => received.ToUnixTimeMilliseconds() / 1000.0;

    /// <summary>How far the remote clock is at least ahead of ours. Latency never counts as skew.</summary>
    public double SkewSeconds => this["controlplane_time_seconds"] is { } time
        ? time - Math.Min(Math.Max(time, sent.ToUnixTimeMilliseconds() / 1000.0), Now) : 0;

    public double? this[string name] => _series[name].Select(series => (double?)series.Value).FirstOrDefault();

    public IEnumerable<(string Label, double Value)> Series(string name) =>
        _series[name].Where(series => series.Key != OverflowKey).Select(series => (series.Label, series.Value));

    /// <summary>Returns false if the metric has more series than the server reports.</summary>
    public bool IsComplete(string name) => _series[name].All(series => series.Key != OverflowKey);

    public string? LabelOf(string name) => _series[name].Select(series => series.Label).FirstOrDefault();

    private static (string Key, string Label, double Value) Parse(Match line) => (
        line.Groups["key"].Value, line.Groups["label"].Value,
        double.Parse(line.Groups["value"].Value, CultureInfo.InvariantCulture));

    [GeneratedRegex(
        """^(?<name>\w+)(\{(?<key>\w+)="(?<label>[^"]*)"\})? (?<value>-?[0-9]+(\.[0-9]+)?([eE][-+]?[0-9]+)?)""",
        RegexOptions.Multiline)]
    private static partial Regex Sample();
}
