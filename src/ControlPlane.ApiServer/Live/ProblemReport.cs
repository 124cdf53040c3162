using System.Text.Json;
using ControlPlane.ApiServer.Authorization;
using MessagePack;

namespace ControlPlane.ApiServer.Live;

/// <summary>The argument of the hub's <c>Problems</c> method, and the query of the REST route.</summary>
[MessagePackObject]
public sealed record ProblemRequest : KindRequest
{
    /// <summary>Null for everything that the caller may read, or for <c>default</c> if an object is named.</summary>
    [Key("namespace")]
    public string? Namespace { get; init; }

    /// <summary>With a kind, selects the problems that concern one object.</summary>
    [Key("name")]
    public string? Name { get; init; }
}

/// <summary>All current problems that a request selects, the most important first.</summary>
[MessagePackObject]
public sealed record ProblemReport([property: Key("items")] IReadOnlyList<ReportedProblem> Items)
{
    public const string Path = ServerRoutes.Problems;

    /// <exception cref="JsonException">It is not a report.</exception>
    public static ProblemReport Parse(byte[] json) =>
        JsonSerializer.Deserialize(json, HubJson.Default.ProblemReport) is { Items: not null } report
            ? report : throw new JsonException("the response is not a list of problems");
}

/// <summary>A problem of the dashboard's overview. The hub's reference describes the fields.</summary>
[MessagePackObject]
public sealed record ReportedProblem(
    [property: Key("id")] string Id,
    [property: Key("severity")] string Severity,
    [property: Key("namespace")] string? Namespace,
    [property: Key("subject")] string Subject,
    [property: Key("symptom")] string Symptom,
    [property: Key("reason")] string Reason,
    [property: Key("output")] string? Output,
    [property: Key("command")] string Command,
    [property: Key("since")] string? Since,
    [property: Key("app")] string? App,
    [property: Key("causedBy")] string? CausedBy)
{
    /// <summary>The values of <see cref="Severity"/>.</summary>
    public const string Outage = "outage", Error = "error", Warning = "warning", Queued = "queued";

    /// <summary>The <see cref="Severity"/> of something that could not be checked.</summary>
    public const string Unknown = "unknown";
}
