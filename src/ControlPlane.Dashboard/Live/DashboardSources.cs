using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Resources;
using ControlPlane.Dashboard.Cluster;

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
    Func<(long Oldest, long Newest)> Revisions, IServerAccess Server, IUsageHistory UsageHistory);
