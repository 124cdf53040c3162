using System.Text.Json.Nodes;
using ControlPlane.Api.Rules;

namespace ControlPlane.Client.Http;

/// <summary>Finds the API URLs of a cluster's servers, from the Endpoints of the Service <c>kubernetes</c>.</summary>
internal static class PublishedServers
{
    /// <summary>Includes those that are not ready. Needs no quorum, and an agent may call it.</summary>
    public static async Task<List<Uri>> ReadAsync(ApiConnection api, CancellationToken cancellationToken)
    {
        const string path = "/api/v1/namespaces/default/endpoints/kubernetes?resourceVersion=0";
        var endpoints = JsonNode.Parse(
            await api.FetchAsync(HttpMethod.Get, path, cancellationToken: cancellationToken));
        var published =
            from subset in endpoints.Items("subsets")
            from address in subset.Items("addresses").Concat(subset.Items("notReadyAddresses"))
            from port in subset.Items("ports")
            where NetworkAddress.Read(address.Text("ip"))?.Value != UInt128.Zero
            select new UriBuilder(api.CurrentServer.Scheme, address.Text("ip"), (int)(port.Number("port") ?? 443)).Uri;
        return [.. published];
    }
}
