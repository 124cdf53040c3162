using System.Text.Json;
using System.Text.Json.Serialization;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Dashboard.Usage;

/// <summary>What <c>charts.js</c> draws.</summary>
/// <param name="Unit"><c>cpu</c> for millicores, <c>memory</c> for bytes, or else a suffix.</param>
/// <param name="Times">Unix times in seconds, ascending.</param>
internal sealed record ChartData(string Title, string Unit, List<long> Times, List<ChartSeries> Series)
{
    /// <summary>How long each value lasts. With 0, the values are points on a line.</summary>
    public int StepSeconds { get; init; }

    public bool IsStacked { get; init; }

    /// <summary>Whether a click shows the log of that time.</summary>
    public bool SelectsLog { get; init; }

    public List<ChartMark> Marks { get; init; } = [];

    [JsonIgnore]
    public string Json => field ??= JsonSerializer.Serialize(this, ChartJson.Default.ChartData);
}

/// <param name="Color">The name of a CSS variable.</param>
/// <param name="Values">One for each time, or a single one for all. Null is a gap.</param>
/// <param name="IsBound">Whether it is a limit or a request, which is drawn as a dashed line.</param>
internal sealed record ChartSeries(string Label, string Color, List<double?> Values, bool IsBound = false);

/// <param name="Kind"><c>release</c>, <c>exit</c> or <c>cursor</c>.</param>
internal sealed record ChartMark(long Time, string Kind, string Label)
{
    public static ChartMark OfExit(long time, string name, long code, bool isOomKill) =>
        new(time, "exit", isOomKill ? $"{name} ran out of memory" : $"{name} exited with code {code}");

    /// <summary>Returns the failures and restarts that a pod's status still shows.</summary>
    public static IEnumerable<ChartMark> ExitsOf(Pod pod, string name) =>
        from status in pod.Status.ContainerStatuses
        let failure = pod.Metadata.IsBeingDeleted ? null : status.State.Terminated
        from end in new[] { status.LastState.Terminated, failure?.ExitCode == 0 ? null : failure }
        where end?.FinishedAt is not null
        select OfExit(end.FinishedAt!.Value.ToUnixTimeSeconds(), name, end.ExitCode, end.Reason == "OOMKilled");
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(ChartData))]
internal sealed partial class ChartJson : JsonSerializerContext;
