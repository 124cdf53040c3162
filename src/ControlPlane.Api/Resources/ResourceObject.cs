using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Resources;

/// <summary>One object at one revision: its JSON as clients read it (resourceVersion included) and, on demand, its
/// typed view. Immutable from outside; shared by all readers, also across threads (a typed view made twice is the same
/// value).</summary>
public sealed class ResourceObject(ResourceDescriptor resource, string? @namespace, string name, string uid,
    long resourceVersion, ReadOnlyMemory<byte> json)
{
    private object? _view;
    private bool _lacksVersion;

    /// <summary>An object that shares its bytes with the store, where they hold no resourceVersion.</summary>
    public static ResourceObject FromStored(
        ResourceKey key, string uid, long resourceVersion, ReadOnlyMemory<byte> stored) =>
        new(key.Resource, key.Namespace, key.Name, uid, resourceVersion, stored) { _lacksVersion = true };

    public ResourceDescriptor Resource => resource;

    /// <summary>Null for cluster-scoped kinds.</summary>
    public string? Namespace => @namespace;

    public string Name => name;

    public string Uid => uid;

    /// <summary>The revision of the last change; <c>metadata.resourceVersion</c> in JSON.</summary>
    public long ResourceVersion => resourceVersion;

    /// <summary>Compact UTF-8 JSON, resourceVersion included. In a server each call makes a copy.</summary>
    public ReadOnlyMemory<byte> Json =>
        _lacksVersion ? StoredForm.WithResourceVersion(json.Span, resourceVersion) : json;

    /// <summary>The JSON without a copy, for readers that need no resourceVersion: that may be missing.</summary>
    public ReadOnlyMemory<byte> Content => json;

    public ResourceKey Key => new(resource, @namespace, name);

    /// <summary>The typed view, made once.</summary>
    /// <exception cref="JsonException">The JSON does not fit the view; cannot happen for objects the server
    /// validated.</exception>
    public T As<T>() where T : class, IResource<T>
    {
        if (_view is T made) return made;
        var view = T.Read(this);
        _view = view;
        return view;
    }

    /// <summary>A fresh mutable copy of the document.</summary>
    public JsonObject ToDocument() => (JsonObject)JsonNode.Parse(Json.Span)!;
}
