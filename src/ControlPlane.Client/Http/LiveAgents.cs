using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Wire;

namespace ControlPlane.Client.Http;

/// <summary>Asks a server which agents of a node respond to a ping (ADR 247).</summary>
internal static class LiveAgents
{
    /// <summary>Returns their instance IDs, with "" for an unknown one. A server before 0.7 reports none.</summary>
    public static async Task<List<string>> ReadAsync(
        ApiConnection api, string node, CancellationToken cancellationToken)
    {
        try
        {
            var path = $"{AgentStream.LiveAgentsPath}?node={Uri.EscapeDataString(node)}";
            var response = await api.FetchAsync(HttpMethod.Get, path, cancellationToken: cancellationToken);
            return [.. JsonNode.Parse(response).Texts("instances")];
        }
        catch (ApiException unknownRoute) when (unknownRoute.Status.Code is 403 or 404)
        {
            return [];
        }
    }
}
