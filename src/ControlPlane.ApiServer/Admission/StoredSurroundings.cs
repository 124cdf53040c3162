using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Rules;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Gives kind rules read access to the other objects in a store view.</summary>
internal static class StoredSurroundings
{
    // Caches each resource's key range, because every pod create needs it.
    private static readonly ConcurrentDictionary<ResourceDescriptor, (byte[] Start, byte[] End)> Ranges = [];

    public static Surroundings Of(StoreView view, NodeLossTimes nodeLoss)
    {
        return new(Find, Having, nodeLoss.NotReadyTolerationSeconds, nodeLoss.UnreachableTolerationSeconds);

        JsonObject? Find(ResourceDescriptor resource, string? @namespace, string name) =>
            view.Find(resource, @namespace, name) is { } record ? StoredObjects.ToDocument(record) : null;

        IEnumerable<JsonObject> Having(ResourceDescriptor resource, ReadOnlyMemory<byte> text)
        {
            var (start, end) = Ranges.GetOrAdd(resource, RangeOf);
            foreach (var record in view.Range(start, end))
            {
                if (record.Value.Span.IndexOf(text.Span) >= 0) yield return StoredObjects.ToDocument(record);
            }
        }
    }

    private static (byte[] Start, byte[] End) RangeOf(ResourceDescriptor resource)
    {
        var start = ObjectKeys.Prefix(resource, null);
        return (start, ObjectKeys.EndOf(start));
    }
}
