using System.Text.Json;
using System.Text.Json.Nodes;

namespace ControlPlane.Api.Resources;

/// <summary>
/// A complete object to create, as a JSON document that may contain fields that no typed view models.
/// </summary>
/// <param name="resource">The object's kind.</param>
/// <param name="document">
/// The document, in which <c>apiVersion</c> and <c>kind</c> are optional. The manifest takes ownership of it.
/// </param>
public sealed class Manifest(ResourceDescriptor resource, JsonObject document) : IResource
{
    public ResourceDescriptor Resource => resource;

    /// <summary>The document. Do not modify it.</summary>
    public JsonObject Document => document;

    public ObjectMeta Metadata => new()
    {
        Name = (document["metadata"] as JsonObject)?["name"]?.ToString() ?? "",
        Namespace = (document["metadata"] as JsonObject)?["namespace"]?.ToString(),
    };

    Manifest IResource.ToManifest() => this;

    /// <summary>Serializes a typed view, with <c>apiVersion</c> and <c>kind</c> first.</summary>
    internal static Manifest From<T>(T view) where T : class, IResource<T>
    {
        var document = new JsonObject { ["apiVersion"] = T.Resource.Kind.ApiVersion, ["kind"] = T.Resource.Kind.Kind };
        var fields = (JsonObject)JsonSerializer.SerializeToNode(view, T.TypeInfo)!;
        foreach (var (name, value) in fields.ToList())
        {
            fields.Remove(name);
            document[name] = value;
        }

        return new(T.Resource, document);
    }
}
