using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;

namespace ControlPlane.Client.Http;

/// <summary>
/// Resolves kinds to resources. Built-in kinds are resolved locally, and others through API discovery, which is cached.
/// </summary>
public sealed class ResourceDiscovery(ApiConnection connection, ResourceRegistry? builtIn = null)
{
    private const string Aggregated =
        "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,"
            + "application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList,application/json";

    private readonly ResourceRegistry _builtIn = builtIn ?? KindTable.Served;
    private ImmutableArray<ResourceDescriptor>? _served;

    /// <summary>Returns the resource of a kind, or null if it is neither built in nor served.</summary>
    public async Task<ResourceDescriptor?> FindAsync(GroupVersionKind kind, CancellationToken cancellationToken) =>
        _builtIn.TryFind(kind, out var known)
            ? known
            : (await ServedAsync(cancellationToken)).FirstOrDefault(resource => resource.Kind == kind);

    /// <summary>
    /// Finds a resource by plural, singular, kind or short name, optionally followed by <c>.group</c>. Returns null if
    /// there is none.
    /// </summary>
    public async Task<ResourceDescriptor?> FindByUserInputAsync(string typed, CancellationToken cancellationToken)
    {
        if (_builtIn.TryFindByUserInput(typed, out var known)) return known;
        return (await ServedAsync(cancellationToken)).FirstOrDefault(resource => Matches(resource, typed));
    }

    /// <summary>Returns all resources that the server serves.</summary>
    public async Task<ImmutableArray<ResourceDescriptor>> ServedAsync(CancellationToken cancellationToken)
    {
        if (_served is { } served) return served;
        var found = ImmutableArray.CreateBuilder<ResourceDescriptor>();
        foreach (var root in (string[])["/api", "/apis"])
        {
            var response = await connection.FetchAsync(
                HttpMethod.Get, root, accept: Aggregated, cancellationToken: cancellationToken);
            if (JsonNode.Parse(response) is JsonObject document) Collect(document, found);
        }

        _served = found.ToImmutable();
        return _served.Value;
    }

    /// <summary>Returns the known resource names, as candidates for "did you mean" suggestions.</summary>
    public IEnumerable<string> NamesForSuggestions() =>
        _builtIn.All.Concat(_served ?? []).SelectMany(resource => (string[])[resource.Plural, resource.Singular])
            .Distinct();

    private static bool Matches(ResourceDescriptor resource, string typed)
    {
        var dot = typed.IndexOf('.');
        var name = dot < 0 ? typed : typed[..dot];
        // The suffix is usually just the group, but may include the version, as in "deployments.v1.apps".
        if (dot >= 0 && typed[(dot + 1)..] != resource.Group
            && typed[(dot + 1)..] != $"{resource.Version}.{resource.Group}")
        {
            return false;
        }

        return string.Equals(name, resource.Plural, StringComparison.OrdinalIgnoreCase)
            || string.Equals(name, resource.Singular, StringComparison.OrdinalIgnoreCase)
            || string.Equals(name, resource.Kind.Kind, StringComparison.OrdinalIgnoreCase)
            || resource.ShortNames.Contains(name, StringComparer.OrdinalIgnoreCase);
    }

    private static void Collect(JsonObject document, ImmutableArray<ResourceDescriptor>.Builder found)
    {
        foreach (var group in Objects(document, "items"))
        {
            var groupName = group.Text("metadata", "name");
            foreach (var version in Objects(group, "versions"))
            {
                foreach (var resource in Objects(version, "resources"))
                {
                    var kind = resource["responseKind"] as JsonObject;
                    var subresources = Objects(resource, "subresources").Select(sub => new SubresourceDescriptor(
                        sub.Text("subresource"), new(
                            sub.Text("responseKind", "group"),
                            sub.Text("responseKind", "version"),
                            sub.Text("responseKind", "kind")), Strings(sub, "verbs")));
                    found.Add(new(
                        new GroupVersionKind(groupName, version.Text("version"), kind.Text("kind")),
                        resource.Text("resource"),
                        resource.Text("singularResource"),
                        resource.Text("scope") == "Namespaced",
                        Strings(resource, "shortNames"),
                        Strings(resource, "categories"),
                        Strings(resource, "verbs"),
                        [.. subresources]));
                }
            }
        }
    }

    private static IEnumerable<JsonObject> Objects(JsonObject owner, string field) =>
        (owner[field] as JsonArray ?? []).OfType<JsonObject>();

    private static ImmutableArray<string> Strings(JsonObject owner, string field) =>
        [.. (owner[field] as JsonArray ?? []).Select(text => text?.ToString() ?? "")];
}
