using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Definitions;

/// <summary>A parsed CustomResourceDefinition: one kind with one or more versions.</summary>
public sealed class CustomDefinition
{
    private static readonly ImmutableArray<string> Verbs =
        ["create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"];

    private static readonly ImmutableArray<string> SubresourceVerbs = ["get", "patch", "update"];

    private CustomDefinition(DefinitionOutline outline, long revision)
    {
        var document = outline.Document;
        HasChanged = document.Number("metadata", "generation") != 1;
        Revision = revision;
        Name = document.Text("metadata", "name");
        Fingerprint = $"{document.Text("metadata", "uid")}/{document.Number("metadata", "generation")}";
        IsTerminating = document.At("metadata", "deletionTimestamp") is not null;
        ConversionWebhook = document.Text("spec", "conversion", "strategy") == "Webhook"
            ? document.Object("spec", "conversion", "webhook")?.ToJsonString()
            : null;
        var versions = document.Items("spec", "versions").ToList();
        var made = versions.ConvertAll(version => CreateDescriptor(document, version, outline.SchemaOf(version)));
        ListKind = document.Text("status", "acceptedNames", "listKind");
        Versions = [.. made];
        Stored = made[Math.Max(0, versions.FindIndex(version => version.Flag("storage") == true))];
        Served = [.. made.Where((_, index) => versions[index].Flag("served") == true)];
    }

    /// <summary>The definition's name, such as <c>websites.example.dev</c>.</summary>
    public string Name { get; }

    /// <summary>An opaque string that changes whenever the definition's spec changes.</summary>
    public string Fingerprint { get; }

    /// <summary>The revision at which the definition was read.</summary>
    public long Revision { get; }

    /// <summary>Whether the spec may have changed since the definition was created.</summary>
    internal bool HasChanged { get; }

    /// <summary>The JSON of <c>spec.conversion.webhook</c>, or null if the strategy is <c>None</c>.</summary>
    internal string? ConversionWebhook { get; }

    /// <summary>
    /// Whether the definition is being deleted. Its objects are deleted first, and new ones are rejected.
    /// </summary>
    public bool IsTerminating { get; }

    internal string ListKind { get; }

    /// <summary>All versions, served or not.</summary>
    internal ImmutableArray<ResourceDescriptor> Versions { get; }

    /// <summary>The served versions. May be empty.</summary>
    public ImmutableArray<ResourceDescriptor> Served { get; }

    /// <summary>The storage version, which is not necessarily served.</summary>
    public ResourceDescriptor Stored { get; }

    /// <summary>Parses a stored definition.</summary>
    /// <param name="revision">The revision of the definition's last change.</param>
    /// <returns>Null if its names are not accepted, in which case it is not served.</returns>
    public static CustomDefinition? Read(JsonObject document, long revision) =>
        Read(new DefinitionOutline(StoredForm.Encode(document)), revision);

    /// <summary>Reads a stored definition without parsing or copying its schemas.</summary>
    /// <param name="revision">The revision of the definition's last change.</param>
    /// <returns>Null if its names are not accepted, in which case it is not served.</returns>
    public static CustomDefinition? Read(DefinitionOutline outline, long revision) =>
        IsEstablished(outline.Document) && outline.Document.Count("spec", "versions") > 0
            ? new(outline, revision)
            : null;

    /// <summary>Parses a definition returned by the API.</summary>
    /// <returns>Null if its names are not accepted, in which case it is not served.</returns>
    public static CustomDefinition? Read(ResourceObject definition) =>
        Read(new DefinitionOutline(definition.Content), definition.ResourceVersion);

    /// <summary>
    /// Returns whether two states of a definition describe the same kind, so that open watches can continue.
    /// </summary>
    public static bool IsSame(JsonObject one, JsonObject other) =>
        IsEstablished(one) == IsEstablished(other)
        && JsonNode.DeepEquals(one["spec"], other["spec"])
        && JsonNode.DeepEquals(one.At("status", "acceptedNames"), other.At("status", "acceptedNames"));

    private static bool IsEstablished(JsonObject document) => document.Items("status", "conditions")
        .Any(condition => condition.Text("type") == "Established" && condition.Text("status") == "True");

    private ResourceDescriptor CreateDescriptor(JsonObject document, JsonObject version, VersionSchema schema)
    {
        var names = document.Object("status", "acceptedNames");
        var kind = new GroupVersionKind(document.Text("spec", "group"), version.Text("name"), names.Text("kind"));
        var parts = ImmutableArray.CreateBuilder<SubresourceDescriptor>();
        if (version.Object("subresources", "scale") is not null)
        {
            parts.Add(new("scale", new GroupVersionKind("autoscaling", "v1", "Scale"), SubresourceVerbs));
        }

        if (version.Object("subresources", "status") is not null) parts.Add(new("status", kind, SubresourceVerbs));
        return new(
            kind, names.Text("plural"), names.Text("singular"), document.Text("spec", "scope") == "Namespaced",
            [.. names.Texts("shortNames")], [.. names.Texts("categories")], Verbs, parts.ToImmutable())
        {
            Custom = new CustomKind(this, kind, version, schema),
        };
    }
}
