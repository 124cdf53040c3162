using System.Globalization;
using System.Text.RegularExpressions;

namespace ControlPlane.Doctor;

/// <summary>The series of a metrics page that have at most one label.</summary>
/// <param name="sent">When the page was requested, on this host's clock.</param>
internal sealed partial class Scrape(string page, DateTimeOffset sent, DateTimeOffset received)
{
    private readonly ILookup<string, (string Label, double Value)> _series = Sample().Matches(page).ToLookup(
        line => line.Groups["name"].Value,
        line => (line.Groups["label"].Value, double.Parse(line.Groups["value"].Value, CultureInfo.InvariantCulture)));

    /// <summary>The Unix time of the response, on this host's clock.</summary>
    public double Now => received.ToUnixTimeMilliseconds() / 1000.0;

    /// <summary>How far the remote clock is at least ahead of ours. Latency never counts as skew.</summary>
    public double SkewSeconds => this["controlplane_time_seconds"] is { } time
        ? time - Math.Min(Math.Max(time, sent.ToUnixTimeMilliseconds() / 1000.0), Now) : 0;

    public double? this[string name] => _series[name].Select(series => (double?)series.Value).FirstOrDefault();

    public IEnumerable<(string Label, double Value)> Series(string name) => _series[name];

    public string? LabelOf(string name) => _series[name].Select(series => series.Label).FirstOrDefault();

    [GeneratedRegex("""^(?<name>\w+)(\{\w+="(?<label>[^"]*)"\})? (?<value>-?[0-9]+(\.[0-9]+)?([eE][-+]?[0-9]+)?)""",
        RegexOptions.Multiline)]
    private static partial Regex Sample();
}
