using System.Text.Json.Nodes;
using ControlPlane.Store;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Storage;

/// <summary>Converts store records to API objects.</summary>
public static class StoredObjects
{
    /// <summary>Returns a record's object as clients see it.</summary>
    public static ResourceObject ToObject(ResourceDescriptor resource, Record record)
    {
        var (@namespace, name) = ObjectKeys.NameOf(resource, record.Key.Span);
        return ResourceObject.FromStored(new(resource, @namespace, name),
            MetadataReader.Uid(record.Value.Span), record.Modified.Value, record.Value);
    }

    /// <summary>A mutable copy of the stored document, without resourceVersion.</summary>
    public static JsonObject ToDocument(Record record) => (JsonObject)JsonNode.Parse(record.Value.Span)!;

    /// <summary>The object of a given kind and name in a view, or null.</summary>
    public static Record? Find(this StoreView view, ResourceDescriptor resource, string? @namespace, string name) =>
        view.Get(ObjectKeys.Of(resource, @namespace, name));
}
