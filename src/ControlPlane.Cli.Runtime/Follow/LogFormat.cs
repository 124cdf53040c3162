using System.Text.Json.Nodes;

namespace ControlPlane.Cli.Runtime.Follow;

/// <summary>How a command prints the lines of a log.</summary>
internal sealed record LogFormat(bool HasTimestamps, bool IsJson)
{
    /// <summary>Parses a line that <c>pods/log</c> sent with timestamps. Without one, the time is default.</summary>
    public static HistoryLine ParsePodLine(string line, string pod, string? container)
    {
        var parts = line.Split(' ', 2);
        var text = Timestamps.TryParse(parts[0], out var time) ? parts[^1] : line;
        return new(time, HistoryKind.Output, text) { Pod = pod, Container = container };
    }

    /// <summary>Returns a line of <c>-o json</c>. What is not known is null.</summary>
    public static JsonObject ToJson(HistoryLine line) => new()
    {
        ["time"] = line.Time == default ? null : Timestamps.FormatNano(line.Time),
        ["kind"] = line.Kind == HistoryKind.Event ? "event" : "output",
        ["source"] = line.Source,
        ["node"] = line.Node,
        ["pod"] = line.Pod,
        ["container"] = line.Container,
        ["text"] = line.Text,
    };
}
