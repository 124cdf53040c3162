using System.Text.Json.Serialization;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;

namespace ControlPlane.Api.Clients;

/// <summary>Reads a namespace's logs from all nodes, including those of pods that are gone (ADR 228).</summary>
internal interface ILogHistory
{
    /// <summary>Streams the lines oldest first or, with <see cref="HistoryQuery.Tail"/>, newest first.</summary>
    /// <exception cref="ApiException">The query is invalid or forbidden, or the server is too old.</exception>
    IAsyncEnumerable<HistoryLine> ReadAsync(HistoryQuery query, CancellationToken cancellationToken);
}

/// <summary>Selects lines of the log history. A null member selects everything.</summary>
internal sealed record HistoryQuery(string Namespace)
{
    public const string Path = "/controlplane/v1/log-history";

    /// <summary>The sources that are not pods. No process can have the name of <see cref="Metrics"/>.</summary>
    public const string Router = "router", Deploy = "deploy", Metrics = ".metrics";

    public string? App { get; init; }

    /// <summary>A process, schedule or database of the app. Null omits its databases and metrics.</summary>
    public string? Source { get; init; }

    /// <summary>A pod or its workload, such as <c>Pod/web-0</c> or <c>CronJob/report</c>.</summary>
    public string? Owner { get; init; }

    public string? Container { get; init; }

    /// <summary>Inclusive.</summary>
    public DateTimeOffset? Since { get; init; }

    /// <summary>Exclusive.</summary>
    public DateTimeOffset? Until { get; init; }

    /// <summary>A string that a line must contain. See <see cref="LogGrep"/>.</summary>
    public string? Grep { get; init; }

    /// <summary>The number of lines to return from the end. Notices do not count.</summary>
    public long? Tail { get; init; }

    /// <summary>Whether the response may have records with <see cref="HistoryLine.IsBlock"/>.</summary>
    public bool AllowsBlocks { get; init; }

    public bool Covers(DateTimeOffset time) => !(time < Since) && !(time >= Until);

    /// <summary>For many lines, keep a <see cref="LogGrep"/> instead.</summary>
    public bool Matches(ReadOnlySpan<char> text) => Grep is null || new LogGrep(Grep).IsIn(text);

    /// <summary>Returns a key by which the lines of the response ascend.</summary>
    public long OrderOf(DateTimeOffset time) => Tail is null ? time.UtcTicks : -time.UtcTicks;
}

internal enum HistoryKind
{
    /// <summary>A line that a container or the proxy wrote.</summary>
    Output,

    /// <summary>A line of the cluster's own, such as an exit or a release.</summary>
    Event,

    /// <summary>A notice that lines before this time were deleted early.</summary>
    Gap,

    /// <summary>A notice that a node's lines are missing, with the reason.</summary>
    MissingNode,

    /// <summary>The first record of a response, with the server's time and the number of agents.</summary>
    Start,
}

/// <summary>One record of a response. See <see cref="HistoryEncoder"/>.</summary>
internal sealed record HistoryLine(DateTimeOffset Time, HistoryKind Kind, string Text)
{
    public string? Node { get; init; }

    /// <summary>See <see cref="HistoryQuery.Source"/>.</summary>
    public string? Source { get; init; }

    public string? Pod { get; init; }

    public string? Container { get; init; }

    /// <summary>Identifies the log that has the line.</summary>
    public string? Log { get; init; }

    /// <summary>Increases with each line of one <see cref="Log"/>.</summary>
    public long Offset { get; init; }

    /// <summary>
    /// In <see cref="HistoryKind.Start"/>, how many <see cref="HistoryKind.MissingNode"/> notices follow if no agent
    /// responds.
    /// </summary>
    public int? AgentCount { get; init; }

    /// <summary>
    /// Whether the text has the lines of one write, each ended by a carriage return, and <see cref="Offset"/> is where
    /// the first starts. Only a client splits such a block, so agents and servers do no work per line.
    /// </summary>
    [JsonIgnore]
    public bool IsBlock { get; init; }

    /// <summary>The name to show in front of the text.</summary>
    [JsonIgnore]
    public string Label => Pod ?? Source ?? Node ?? "";

    /// <summary>Whether the record is about the response, and not a line of a log.</summary>
    [JsonIgnore]
    public bool IsNotice => Kind is not (HistoryKind.Output or HistoryKind.Event);

    /// <summary>Returns the text, which for a notice is a whole sentence.</summary>
    public string Describe() => Kind switch
    {
        HistoryKind.MissingNode => $"the log history of node {Node} is missing: {Text}",
        HistoryKind.Gap when Node is not null => $"lines of {Pod ?? Source ?? "this namespace"} on node {Node} before "
            + $"{Timestamps.Format(Time)} may be missing: {Text}",
        _ => Text,
    };
}

/// <summary>Tells a namespace from an earlier one of the same name.</summary>
internal sealed record NamespaceIdentity(string Uid, DateTimeOffset CreatedAt);

/// <summary>What a server sends to an agent.</summary>
internal sealed record HistoryRequest(HistoryQuery Query, NamespaceIdentity Namespace)
{
    /// <summary>Whether the server reads the compact form of <see cref="HistoryEncoder"/>.</summary>
    public bool IsCompact { get; init; }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, UseStringEnumConverter = true,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(HistoryLine))]
[JsonSerializable(typeof(HistoryRequest))]
internal sealed partial class HistoryJson : JsonSerializerContext;
