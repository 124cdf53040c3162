using System.Text.Json.Nodes;

namespace ControlPlane.Controllers.Runtime.Operations;

/// <summary>The objects that a planner sees, as read from the API. Their documents must not be modified.</summary>
internal sealed class ObjectSnapshot(IEnumerable<ResourceObject> items)
{
    private readonly List<(ResourceObject Item, JsonObject Document)> _items =
        [.. items.Select(item => (item, item.ToDocument()))];

    public IEnumerable<JsonObject> All(ResourceDescriptor resource) =>
        _items.Where(one => one.Item.Resource.Kind == resource.Kind).Select(one => one.Document);

    public IEnumerable<T> All<T>() where T : class, IResource<T> =>
        _items.Where(one => one.Item.Resource.Kind == T.Resource.Kind).Select(one => one.Item.As<T>());

    public IEnumerable<ResourceObject> Items => _items.Select(one => one.Item);

    public JsonObject? Find(ResourceDescriptor resource, string name) => EntryOf(resource, name).Document;

    public T? Find<T>(string name) where T : class, IResource<T> => EntryOf(T.Resource, name).Item?.As<T>();

    private (ResourceObject? Item, JsonObject? Document) EntryOf(ResourceDescriptor resource, string name) =>
        _items.Find(one => one.Item.Name == name && one.Item.Resource.Kind == resource.Kind);
}
