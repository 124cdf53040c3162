using System.Text.Json.Nodes;
using ControlPlane.Api.Wire;

namespace ControlPlane.Client.Http;

/// <summary>Asks a server which agents of a node respond to a ping (ADR 247).</summary>
internal static class LiveAgents
{
    /// <summary>Returns their instance IDs, with "" for an unknown one.</summary>
    public static async Task<List<string>> ReadAsync(
        ApiConnection api, string node, CancellationToken cancellationToken)
    {
        var path = $"{AgentStream.LiveAgentsPath}?node={Uri.EscapeDataString(node)}";
        var response = await api.FetchAsync(HttpMethod.Get, path, cancellationToken: cancellationToken);
        return JsonNode.Parse(response).Texts("instances");
    }
}
