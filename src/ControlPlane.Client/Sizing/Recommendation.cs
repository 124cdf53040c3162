using System.Text.Json.Nodes;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Client.Sizing;

/// <summary>The requests of a workload against its usage.</summary>
/// <param name="History">The length of the shortest history among its containers.</param>
/// <param name="Notes">Sentences on why a suggestion is missing, or what to know before applying it.</param>
/// <param name="Patch">A strategic merge patch, or null if there is nothing to apply.</param>
internal sealed record Recommendation(
    ResourceKey Workload, TimeSpan History, IReadOnlyList<RequestSizing> Requests, IReadOnlyList<string> Notes,
    JsonObject? Patch)
{
    /// <summary>The workload as kubectl names it, such as <c>deployment/web</c>.</summary>
    public string Name => $"{Workload.Resource.Kind.Kind.ToLowerInvariant()}/{Workload.Name}";

    /// <summary>The shell command that applies the patch. Its names are DNS names, which need no quoting.</summary>
    public string? Command =>
        Patch is null ? null : $"kubectl patch {Name} -n {Workload.Namespace} -p '{Patch.ToJsonString()}'";
}

/// <summary>One resource of one container, per pod.</summary>
/// <param name="Used">The 95th percentile of CPU, or the peak of memory. Null without samples.</param>
/// <param name="Suggested">Equal to the request if that should stay. Null if the history is too short.</param>
internal sealed record RequestSizing(
    string Container, string Resource, Quantity? Requested, Quantity? Used, Quantity? Suggested)
{
    public bool IsChange => Suggested is not null && Suggested != Requested;
}
