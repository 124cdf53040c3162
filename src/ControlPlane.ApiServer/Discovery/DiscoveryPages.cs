using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.OpenApi;
using ControlPlane.ApiServer.Http;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Discovery;

/// <summary>The discovery and OpenAPI documents of one registry, built lazily and cached.</summary>
internal sealed class DiscoveryPages(ResourceRegistry registry, ImmutableArray<RemoteApi> remote, Func<string> address)
{
    // Built-in schemas depend only on the build, so the module ID serves as their hash and no document has to be built
    // to compute it.
    private static readonly string BuildId = typeof(OpenApiDocuments).Module.ModuleVersionId.ToString("N")
        .ToUpperInvariant();

    private readonly ConcurrentDictionary<string, DiscoveryPage> _cache = new(StringComparer.Ordinal);

    public ResourceRegistry Registry => registry;

    public ImmutableArray<RemoteApi> Remote => remote;

    /// <summary>Returns the document at a path, or null if there is none.</summary>
    public DiscoveryPage? Find(HttpRequest request, string path)
    {
        switch (path)
        {
            case "/version":
                return Json(path, DiscoveryDocuments.Version);
            case "/":
                return Json(path, () => RemoteDiscovery.AddToPaths(DiscoveryDocuments.Paths(registry), remote));
            case "/api" or "/apis":
                return Aggregated(request, path)
                    ?? Json(
                        path,
                        () =>
                            path == "/api"
                                ? DiscoveryDocuments.CoreVersions(address())
                                : RemoteDiscovery.AddToGroups(DiscoveryDocuments.Groups(registry), remote));
            case "/openapi/v2":
                return WantsProtobuf(request)
                    ? Cached(
                        path + "?protobuf", "application/com.github.proto-openapi.spec.v2.v1.0+protobuf",
                        () => OpenApiDocuments.V2Protobuf(registry))
                    : Cached(path, "application/json", () => OpenApiDocuments.V2(registry));
            case "/openapi/v3":
                return Json(path, SchemaIndex) with { ContentType = "text/plain; charset=utf-8" };
        }

        if (path.StartsWith("/openapi/v3/", StringComparison.Ordinal))
        {
            return Schema(request, path["/openapi/v3/".Length..]);
        }

        return path.Split('/', StringSplitOptions.RemoveEmptyEntries) switch
        {
            ["api", var version] => Optional(path, () => DiscoveryDocuments.Resources(registry, "", version)),
            ["apis", var group] => Optional(
                path, () => RemoteDiscovery.AddToGroup(DiscoveryDocuments.Group(registry, group), group, remote)),
            ["apis", var group, var version] =>
                Optional(path, () => DiscoveryDocuments.Resources(registry, group, version)),
            _ => null,
        };
    }

    // client-go accepts only protobuf here.
    private static bool WantsProtobuf(HttpRequest request) =>
        request.Headers.Accept.ToString() is var accept
            && accept.Contains("proto-openapi.spec.v2", StringComparison.Ordinal)
            && !accept.Contains("application/json", StringComparison.Ordinal);

    private DiscoveryPage? Aggregated(HttpRequest request, string path)
    {
        foreach (var range in Negotiation.Accepted(request))
        {
            if (range.Type is "application/json" or "*/*" && range.Parameter("as").Length == 0) return null;
            var version = range.Parameter("v");
            if (range.Type != "application/json" || range.Parameter("as") != "APIGroupDiscoveryList"
                || range.Parameter("g") != "apidiscovery.k8s.io" || version is not ("v2" or "v2beta1"))
            {
                continue;
            }

            return Json($"{path}?{version}", () => RemoteDiscovery.AddToAggregated(
                DiscoveryDocuments.Aggregated(registry, path == "/api", version), path == "/api" ? [] : remote)) with
            {
                ContentType = $"application/json;g=apidiscovery.k8s.io;v={version};as=APIGroupDiscoveryList",
            };
        }

        return null;
    }

    private JsonObject SchemaIndex()
    {
        var paths = new JsonObject();
        foreach (var (_, _, path) in DiscoveryDocuments.GroupVersions(registry)
            .OrderBy(served => served.Path, StringComparer.Ordinal))
        {
            paths[path] = new JsonObject { ["serverRelativeURL"] = $"/openapi/v3/{path}?hash={HashOf(path)}" };
        }

        return RemoteDiscovery.AddToSchemaIndex(new JsonObject { ["paths"] = paths }, remote);
    }

    // Schemas of custom resources also depend on their CRDs.
    private string HashOf(string path)
    {
        var custom = registry.All.Where(resource => resource.Custom is not null && resource.BasePath[1..] == path)
            .Select(resource => CustomKind.Of(resource)!.Fingerprint).ToList();
        return custom.Count == 0
            ? BuildId
            : Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(BuildId + string.Join(' ', custom))));
    }

    private DiscoveryPage? Schema(HttpRequest request, string path)
    {
        foreach (var served in DiscoveryDocuments.GroupVersions(registry))
        {
            if (served.Path != path) continue;
            var hash = request.Text("hash");
            if (hash.Length > 0 && hash != HashOf(path))
            {
                return new DiscoveryPage([], "", "", $"/openapi/v3/{path}?hash={HashOf(path)}", false);
            }

            var page = Cached(
                "/openapi/v3/" + path, "application/json",
                () => OpenApiDocuments.V3(registry, served.Group, served.Version));
            return page with { IsImmutable = hash.Length > 0 };
        }

        return null;
    }

    private DiscoveryPage? Optional(string path, Func<JsonObject?> make) =>
        make() is { } document ? Json(path, () => document) : null;

    private DiscoveryPage Json(string key, Func<JsonObject> make) =>
        Cached(key, "application/json", () => ResponseWriter.ToJson(make(), isPretty: false));

    private DiscoveryPage Cached(string key, string contentType, Func<byte[]> make)
    {
        if (_cache.TryGetValue(key, out var cached)) return cached;
        var bytes = make();
        var tag = $"\"{Convert.ToHexString(SHA256.HashData(bytes))}\"";
        var page = new DiscoveryPage(bytes, contentType, tag, null, false);
        return _cache.GetOrAdd(key, page);
    }
}
