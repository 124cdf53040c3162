using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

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

    /// <summary>
    /// Returns whether the pod references a Secret, ConfigMap or claim in its volumes, environment or image pull
    /// secrets.
    /// </summary>
    /// <param name="plural"><c>secrets</c>, <c>configmaps</c> or <c>persistentvolumeclaims</c>.</param>
    public static bool Uses(JsonNode? pod, string plural, string name)
    {
        string[] references = plural switch
        {
            "secrets" => ["secret", "secretRef", "secretKeyRef"],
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
