using System.Text.Json;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Storage;

/// <summary>Reads the cluster's feature switches from the store.</summary>
internal static class StoredFeatures
{
    // The most recently parsed value, so that a check on the write path costs only a lookup and a comparison.
    private static volatile Parsed? _last;

    public static bool IsEnabled(this StoreView view, ClusterFeature feature) => feature.IsEnabledIn(view.Switches());

    /// <summary>Returns the ConfigMap <see cref="ClusterFeature.Key"/>, or null.</summary>
    public static ConfigMap? Switches(this StoreView view)
    {
        var key = ClusterFeature.Key;
        if (view.Find(key.Resource, key.Namespace, key.Name) is not { } record) return null;
        if (_last is not { } last || !record.Value.Span.SequenceEqual(last.Json))
        {
            _last = last = new(record.Value.ToArray(), Parse(record.Value.Span));
        }

        return last.Switches;
    }

    private static ConfigMap? Parse(ReadOnlySpan<byte> json)
    {
        try
        {
            return JsonSerializer.Deserialize(json, ConfigMap.TypeInfo);
        }
        catch (JsonException)
        {
            // A client of the etcd port wrote an invalid value, which the API treats as absent too.
            return null;
        }
    }

    private sealed record Parsed(byte[] Json, ConfigMap? Switches);
}
