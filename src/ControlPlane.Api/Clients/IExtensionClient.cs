using System.Text.Json.Nodes;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Clients;

/// <summary>
/// What built-in controllers need of custom kinds and aggregated APIs. A call can wait seconds for a backend or a
/// conversion webhook. Every member that returns a task throws <see cref="ApiException"/> if the request fails.
/// </summary>
internal interface IExtensionClient
{
    /// <summary>Returns the served versions of a built-in, custom or aggregated kind, the preferred first.</summary>
    IReadOnlyList<ResourceDescriptor> Discover(string group, string kind);

    /// <summary>Returns whether an APIService serves a group version. Its backend may be down.</summary>
    bool IsAggregated(string group, string version);

    /// <summary>Gets a document of an aggregated API.</summary>
    /// <param name="path">What follows <c>/apis/GROUP/VERSION/</c>, escaped and with any query.</param>
    Task<JsonObject> GetAsync(string group, string version, string path, CancellationToken cancellationToken);

    /// <summary>Gets the <c>scale</c> subresource of an object.</summary>
    Task<JsonObject> GetScaleAsync(ResourceKey key, CancellationToken cancellationToken);

    /// <summary>Replaces the <c>scale</c> subresource. Its <c>resourceVersion</c> is a precondition.</summary>
    Task UpdateScaleAsync(ResourceKey key, JsonObject scale, WriteQuery query, CancellationToken cancellationToken);
}
