using System.Text.Json.Nodes;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Live;

/// <summary>The dashboard's dependencies on its server.</summary>
/// <param name="Client">Reads everything. What it returns must be filtered by the user's permissions.</param>
/// <param name="Kinds">Returns the kinds that are currently served, including custom kinds.</param>
/// <param name="ToYaml">Serializes a document to YAML.</param>
/// <param name="FromYaml">Parses user-supplied YAML. Throws an ApiException if it is invalid.</param>
/// <param name="UserOf">Returns the user for the identity of a session.</param>
/// <param name="Revisions">Returns the oldest and newest revisions at which lists can be read.</param>
public sealed record DashboardSources(
    IResourceClient Client, IPodLogs Logs, Func<ResourceRegistry> Kinds, Func<JsonNode, string> ToYaml,
    Func<string, JsonObject> FromYaml, Func<string, IDashboardUser> UserOf,
    Func<(long Oldest, long Newest)> Revisions, IServerAccess Server, IUsageHistory UsageHistory)
{
    /// <summary>The server's watch, which the API's problems share. If null, the dashboard starts its own.</summary>
    internal ClusterWatch? Watch { get; init; }

    /// <summary>Starts the audit record of a hub's stream, from its user's identity, path and query.</summary>
    internal Func<string, string, string, StreamAudit?>? Audit { get; init; }
}

/// <param name="OnEnded">Takes the status code.</param>
internal sealed record StreamAudit(Action OnStarted, Action<int> OnEnded);
