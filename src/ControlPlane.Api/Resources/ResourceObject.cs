using System.Buffers;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Resources;

/// <summary>
/// One object at one revision: its JSON and a lazily created typed view. Immutable and safe to share between threads.
/// </summary>
public sealed class ResourceObject(ResourceDescriptor resource, string? @namespace, string name, string uid,
    long resourceVersion, ReadOnlyMemory<byte> json)
{
    private object? _view;
    private bool _lacksVersion;
    private SearchResult _owners;

    private enum SearchResult : byte
    {
        NotSearched,
        Absent,
        Present,
    }

    /// <summary>
    /// Creates an object that shares the store's bytes, which do not contain the <c>resourceVersion</c>.
    /// </summary>
    public static ResourceObject FromStored(
        ResourceKey key, string uid, long resourceVersion, ReadOnlyMemory<byte> stored) =>
        new(key.Resource, key.Namespace, key.Name, uid, resourceVersion, stored) { _lacksVersion = true };

    public ResourceDescriptor Resource => resource;

    /// <summary>The namespace, or null for cluster-scoped kinds.</summary>
    public string? Namespace => @namespace;

    public string Name => name;

    public string Uid => uid;

    /// <summary>The revision of the last change, which is <c>metadata.resourceVersion</c> in JSON.</summary>
    public long ResourceVersion => resourceVersion;

    /// <summary>
    /// The compact UTF-8 JSON, including the <c>resourceVersion</c>. Inside a server, each access makes a copy.
    /// </summary>
    public ReadOnlyMemory<byte> Json =>
        _lacksVersion ? StoredForm.WithResourceVersion(json.Span, resourceVersion) : json;

    /// <summary>The JSON without copying. It may lack the <c>resourceVersion</c>.</summary>
    public ReadOnlyMemory<byte> Content => json;

    /// <summary>
    /// False if the object definitely has no <c>ownerReferences</c>. The result is cached, because several controllers
    /// and indexes check it on every change.
    /// </summary>
    public bool MayHaveOwners
    {
        get
        {
            if (_owners == SearchResult.NotSearched)
            {
                _owners = json.Span.IndexOf("ownerReferences"u8) < 0 ? SearchResult.Absent : SearchResult.Present;
            }

            return _owners == SearchResult.Present;
        }
    }

    public ResourceKey Key => new(resource, @namespace, name);

    /// <summary>
    /// Returns this object with the name and UID strings of an earlier version, so that a cache holds them once.
    /// </summary>
    public ResourceObject WithTextsOf(ResourceObject earlier) => earlier.Uid != uid || earlier.Name != name ? this
        : new(resource, @namespace, earlier.Name, earlier.Uid, resourceVersion, json) { _lacksVersion = _lacksVersion };

    /// <summary>Returns this object with an edited <see cref="Content"/>.</summary>
    internal ResourceObject WithContent(ReadOnlyMemory<byte> content) => content.Equals(json) ? this
        : new(resource, @namespace, name, uid, resourceVersion, content) { _lacksVersion = _lacksVersion };

    /// <summary>Writes <see cref="Json"/> without an intermediate copy.</summary>
    public void WriteJson(IBufferWriter<byte> output)
    {
        if (_lacksVersion) StoredForm.WriteWithResourceVersion(output, json.Span, resourceVersion);
        else output.Write(json.Span);
    }

    /// <summary>Writes the <c>metadata</c> of <see cref="Json"/> without an intermediate copy.</summary>
    internal void WriteMetadata(IBufferWriter<byte> output)
    {
        if (_lacksVersion) StoredForm.WriteMetadata(output, json.Span, resourceVersion);
        else output.Write(MetadataReader.Slice(json.Span));
    }

    /// <summary>Returns the typed view, which is cached.</summary>
    /// <exception cref="JsonException">
    /// The JSON does not match the view. This cannot happen for objects that the server validated.
    /// </exception>
    public T As<T>() where T : class, IResource<T>
    {
        if (_view is T made) return made;
        var view = T.Read(this);
        _view = view;
        return view;
    }

    /// <summary>Returns a new mutable copy of the document.</summary>
    public JsonObject ToDocument() => (JsonObject)JsonNode.Parse(Json.Span)!;
}
