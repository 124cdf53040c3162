using System.Text.Json.Nodes;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Clients;
using ControlPlane.ApiServer.Discovery;
using ControlPlane.ApiServer.Writes;

namespace ControlPlane.ApiServer.Aggregation;

/// <summary>Routes a controller's request to this server's pipeline or to an aggregated API.</summary>
internal sealed class ExtensionClient(
    InProcessClient local, Func<ResourceRegistry> kinds, ApiServiceRegistry services, AggregatedApiClient remote)
    : IExtensionClient
{
    public IReadOnlyList<ResourceDescriptor> Discover(string group, string kind) =>
    [
        .. kinds().All.Where(one => one.Group == group && one.Kind.Kind == kind && !IsAggregated(group, one.Version)),
        .. services.Remote.Where(api => api.Group == group).OrderByDescending(api => api.VersionPriority)
            .SelectMany(api => ResourcesOf(api, kind)),
    ];

    public bool IsAggregated(string group, string version) => services.Find(group, version) is not null;

    public Task<JsonObject> GetAsync(string group, string version, string path, CancellationToken cancellationToken) =>
        remote.SendAsync(group, version, path, null, cancellationToken);

    public Task<JsonObject> GetScaleAsync(ResourceKey key, CancellationToken cancellationToken) =>
        IsAggregated(key.Resource.Group, key.Resource.Version)
            ? GetAsync(key.Resource.Group, key.Resource.Version, ScalePathOf(key), cancellationToken)
            : local.GetScaleAsync(key, cancellationToken);

    public Task UpdateScaleAsync(
        ResourceKey key, JsonObject scale, WriteQuery query, CancellationToken cancellationToken) =>
        IsAggregated(key.Resource.Group, key.Resource.Version)
            ? remote.SendAsync(key.Resource.Group, key.Resource.Version, ScalePathOf(key), scale, cancellationToken)
            : local.UpdateScaleAsync(key, scale, query, cancellationToken);

    // The name in an owner reference is not validated, and must not lead to another path.
    private static string ScalePathOf(ResourceKey key) => ObjectNames.PathSegmentProblem(key.Name) is { } problem
        ? throw ApiErrors.BadRequest($"invalid name \"{key.Name}\": {problem}")
        : $"namespaces/{key.Namespace}/{Uri.EscapeDataString(key.Resource.Plural)}/{Uri.EscapeDataString(key.Name)}"
            + "/scale";

    private static IEnumerable<ResourceDescriptor> ResourcesOf(RemoteApi api, string kind)
    {
        var listed = JsonNode.Parse(api.Resources ?? "{}").Items("resources").ToList();
        foreach (var resource in listed.Where(one => one.Text("kind") == kind && !one.Text("name").Contains('/')))
        {
            var plural = resource.Text("name");
            var isScalable = listed.Any(one => one.Text("name") == $"{plural}/scale");
            yield return new(
                new GroupVersionKind(api.Group, api.Version, kind), plural, resource.Text("singularName"),
                resource.Flag("namespaced") == true, [], [], [.. resource.Texts("verbs")],
                isScalable ? [new SubresourceDescriptor("scale", Scales.Kind, ["get", "update"])] : []);
        }
    }
}
