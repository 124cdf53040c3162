using System.Text.Json.Nodes;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Apps.Releases;

/// <summary>What a release is to run.</summary>
/// <param name="Config">Base64 values by name.</param>
internal sealed record ReleaseRequest(AppVersion Version, JsonObject Config, string Description)
{
    /// <summary>Lines for its requester's standard error.</summary>
    public IReadOnlyList<string> Warnings { get; init; } = [];
}
