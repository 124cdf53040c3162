using System.Text.Json.Serialization;

namespace ControlPlane.Agent.History;

/// <summary>Describes one log: a run of a container, or a segment of the lines that the agent appends.</summary>
/// <param name="Id">The name of its files, without extension.</param>
/// <param name="CreatedAt">The creation time of its pod.</param>
internal sealed record StoredLog(string Id, string Namespace, DateTimeOffset CreatedAt)
{
    /// <summary>Null if the agent did not know it when the pod started.</summary>
    public string? NamespaceUid { get; init; }

    public string? App { get; init; }

    public string? Source { get; init; }

    public bool IsDatabase { get; init; }

    public string? Pod { get; init; }

    public string? Container { get; init; }

    /// <summary>See <see cref="HistoryQuery.Owner"/>.</summary>
    public string[]? Owners { get; init; }

    /// <summary>No line is older.</summary>
    public DateTimeOffset From { get; init; }

    /// <summary>The time of the exit or of the last line. Null while the container runs.</summary>
    public DateTimeOffset? To { get; init; }

    /// <summary>The line that reports the exit.</summary>
    public string? Exit { get; init; }

    /// <summary>Whether this is only the marker for the source's logs that were deleted before they expired.</summary>
    public bool IsTombstone { get; init; }

    [JsonIgnore]
    public long SizeBytes { get; init; }

    /// <summary>The log's path in its pod's directory, without extension. Null if it is no longer there.</summary>
    [JsonIgnore]
    public string? PodStem { get; init; }

    /// <summary>The process of an app, or else the pod's top owner, or else the pod.</summary>
    [JsonIgnore]
    public string? Workload => Source
        ?? Owners?.FirstOrDefault(owner => owner.StartsWith("WorkflowRun/", StringComparison.Ordinal))
        ?? Owners?.LastOrDefault();

    public bool BelongsTo(NamespaceIdentity? current) =>
        NamespaceUid is null ? CreatedAt >= current?.CreatedAt : NamespaceUid == current?.Uid;

    public bool IsSelectedBy(HistoryQuery query)
    {
        if (query.App is not null && query.App != App) return false;
        var isOptional = Source == HistoryQuery.Metrics || (IsDatabase && query.App is not null);
        if (query.Source is null ? isOptional : query.Source != Source) return false;
        if (IsTombstone) return true;
        if (query.Container is not null && query.Container != Container) return false;
        return query.Owner is null || Owners?.Contains(query.Owner) == true;
    }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault)]
[JsonSerializable(typeof(StoredLog))]
internal sealed partial class StoredLogJson : JsonSerializerContext;
