using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Storage;

/// <summary>Reads individual fields of a stored pod.</summary>
internal static class StoredPods
{
    // An agent requests each reference of a pod, and a large pod has thousands. Parsing it for each would be quadratic.
    private const int CachedBytesMin = 32 * 1024;

    private static readonly ConditionalWeakTable<Store.Record, HashSet<(string Plural, string Name)>> References = [];

    /// <summary>The node that the pod is bound to, or "".</summary>
    public static string NodeName(ReadOnlySpan<byte> json) => json.IndexOf("nodeName"u8) < 0
        ? "" : JsonSearch.TextOf(JsonSearch.Find(json, "spec"u8, "nodeName"u8));

    /// <summary>The name of the claim behind one of a pod's volumes, or null if it has none.</summary>
    public static string? ClaimOf(JsonNode? pod, JsonObject volume) => volume.Has("ephemeral")
        ? $"{pod.Text("metadata", "name")}-{volume.Text("name")}"
        : volume.TextOrNull("persistentVolumeClaim", "claimName");

    /// <summary>Returns the CSI volumes that are bound to a pod's claims.</summary>
    public static IEnumerable<CsiVolumeSource> CsiVolumesOf(StoreView view, JsonNode? pod)
    {
        foreach (var item in pod.Items("spec", "volumes"))
        {
            // A claim can name any volume, so the volume must name the claim too.
            if (Find<PersistentVolumeClaim>(pod.Text("metadata", "namespace"), ClaimOf(pod, item)) is { } claim
                && Find<PersistentVolume>(null, claim.Spec.VolumeName) is { DriverSource: { } source } volume
                && volume.Spec.ClaimRef?.Uid == claim.Metadata.Uid) yield return source;
        }

        T? Find<T>(string? @namespace, string? name) where T : class, IResource<T> =>
            name is { Length: > 0 } && view.Find(T.Resource, @namespace, name) is { } record
                ? StoredObjects.ToObject(T.Resource, record).As<T>() : null;
    }

    /// <summary>
    /// Returns whether the pod references a Secret, ConfigMap or claim in its volumes, environment or image pull
    /// secrets.
    /// </summary>
    /// <param name="plural"><c>secrets</c>, <c>configmaps</c> or <c>persistentvolumeclaims</c>.</param>
    public static bool Uses(Store.Record pod, string plural, string name)
    {
        var references = pod.Value.Length < CachedBytesMin ? ReferencesOf(pod) : References.GetValue(pod, ReferencesOf);
        return references.Contains((plural, name));
    }

    private static HashSet<(string Plural, string Name)> ReferencesOf(Store.Record record)
    {
        var pod = StoredObjects.ToDocument(record);
        var found = new HashSet<(string, string)>();
        Visit(pod["spec"]);
        foreach (var volume in pod.Items("spec", "volumes")) Add("persistentvolumeclaims", ClaimOf(pod, volume));
        foreach (var secret in pod.Items("spec", "imagePullSecrets")) Add("secrets", secret.Text("name"));
        return found;

        // References appear in many places in a pod spec (volumes, projections, the env of all three container lists),
        // but always under these field names.
        void Visit(JsonNode? node)
        {
            foreach (var item in node as JsonArray ?? Enumerable.Empty<JsonNode?>()) Visit(item);
            if (node is not JsonObject fields) return;
            foreach (var (key, value) in fields)
            {
                if (key is "secret" or "secretRef" or "secretKeyRef" or "nodePublishSecretRef")
                {
                    Add("secrets", value.Text("name"));
                    Add("secrets", value.Text("secretName"));
                }

                if (key is "configMap" or "configMapRef" or "configMapKeyRef") Add("configmaps", value.Text("name"));
                Visit(value);
            }
        }

        void Add(string plural, string? name)
        {
            if (name is { Length: > 0 }) found.Add((plural, name));
        }
    }
}
