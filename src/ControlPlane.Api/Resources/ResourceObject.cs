using System.Buffers;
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
    private Mention _owners;

    private enum Mention : byte
    {
        NotSearched,
        Absent,
        Present,
    }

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

    /// <summary>False: it certainly has no <c>ownerReferences</c>. Several controllers and indexes ask at each change,
    /// and the bytes are searched once.</summary>
    public bool MayHaveOwners
    {
        get
        {
            if (_owners == Mention.NotSearched)
            {
                _owners = json.Span.IndexOf("ownerReferences"u8) < 0 ? Mention.Absent : Mention.Present;
            }

            return _owners == Mention.Present;
        }
    }

    public ResourceKey Key => new(resource, @namespace, name);

    /// <summary>This object with the texts of an earlier state, so that a cache keeps name and uid once.</summary>
    public ResourceObject WithTextsOf(ResourceObject earlier) => earlier.Uid != uid || earlier.Name != name ? this
        : new(resource, @namespace, earlier.Name, earlier.Uid, resourceVersion, json) { _lacksVersion = _lacksVersion };

    /// <summary>Writes <see cref="Json"/> without a copy of its own.</summary>
    public void WriteJson(IBufferWriter<byte> output)
    {
        if (_lacksVersion) StoredForm.WriteWithResourceVersion(output, json.Span, resourceVersion);
        else output.Write(json.Span);
    }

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
