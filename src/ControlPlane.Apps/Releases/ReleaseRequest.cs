using System.Text.Json.Nodes;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Apps.Releases;

/// <summary>What a release is to run.</summary>
/// <param name="Config">Base64 values by name.</param>
/// <param name="Migrates">Whether the Procfile's <c>release</c> process runs first.</param>
internal sealed record ReleaseRequest(AppVersion Version, JsonObject Config, string Description, bool Migrates = true);
