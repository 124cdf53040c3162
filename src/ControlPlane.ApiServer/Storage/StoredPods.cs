using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Resources;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Storage;

/// <summary>Reads individual fields of a stored pod.</summary>
internal static class StoredPods
{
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
    public static bool Uses(JsonNode? pod, string plural, string name)
    {
        string[] references = plural switch
        {
            "secrets" => ["secret", "secretRef", "secretKeyRef", "nodePublishSecretRef"],
            "configmaps" => ["configMap", "configMapRef", "configMapKeyRef"],
            _ => ["persistentVolumeClaim"],
        };
        return Mentions(pod?["spec"]) || (plural == "persistentvolumeclaims"
            && pod.Items("spec", "volumes").Any(volume => ClaimOf(pod, volume) == name));

        // References appear in many places in a pod spec (volumes, projections, the env of all three container lists),
        // but always under these field names.
        bool Mentions(JsonNode? node) => node switch
        {
            JsonObject fields => fields.Any(field =>
                (references.Contains(field.Key)
                    && (field.Value.Text("name") == name || field.Value.Text("secretName") == name
                        || field.Value.Text("claimName") == name))
                || (field.Key == "imagePullSecrets" && plural == "secrets" && field.Value is JsonArray secrets
                    && secrets.Any(secret => secret.Text("name") == name))
                || Mentions(field.Value)),
            JsonArray items => items.Any(Mentions),
            _ => false,
        };
    }
}
