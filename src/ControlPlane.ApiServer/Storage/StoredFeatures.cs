using System.Text.Json;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Storage;

/// <summary>Reads the cluster's settings from the store.</summary>
internal static class StoredFeatures
{
    // The most recently parsed value, so that a check on the write path costs only a lookup and a comparison.
    private static volatile Parsed? _last;

    public static bool IsEnabled(this StoreView view, ClusterFeature feature) => view.Settings().IsEnabled(feature);

    public static ClusterSettings Settings(this StoreView view)
    {
        var key = ClusterFeature.Key;
        if (view.Find(key.Resource, key.Namespace, key.Name) is not { } record) return ClusterSettings.Absent;
        if (_last is not { } last || !record.Value.Span.SequenceEqual(last.Json))
        {
            _last = last = new(record.Value.ToArray(), Parse(record.Value.Span));
        }

        return last.Settings;
    }

    private static ClusterSettings Parse(ReadOnlySpan<byte> json)
    {
        try
        {
            return ClusterSettings.Of(JsonSerializer.Deserialize(json, ConfigMap.TypeInfo));
        }
        catch (JsonException)
        {
            // A client of the etcd port wrote an invalid value, which the API treats as absent too.
            return ClusterSettings.Absent;
        }
    }

    private sealed record Parsed(byte[] Json, ClusterSettings Settings);
}
