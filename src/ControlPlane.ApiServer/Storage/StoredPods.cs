using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.ApiServer.Storage;

/// <summary>Looks at single facts of a pod's stored bytes.</summary>
internal static class StoredPods
{
    /// <summary>The node that the pod is bound to, or "".</summary>
    public static string NodeName(ReadOnlySpan<byte> json) => json.IndexOf("nodeName"u8) < 0
        ? "" : JsonSearch.TextOf(JsonSearch.Find(json, "spec"u8, "nodeName"u8));

    /// <summary>The name of the claim behind one of a pod's volumes, or null if it has none.</summary>
    public static string? ClaimOf(JsonNode? pod, JsonObject volume) => volume.Has("ephemeral")
        ? $"{pod.Text("metadata", "name")}-{volume.Text("name")}"
        : volume.TextOrNull("persistentVolumeClaim", "claimName");

    /// <summary>Whether the pod takes files, variables or registry credentials from a Secret or ConfigMap, or mounts a
    /// claim.</summary>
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

        // A pod's spec names its sources in a dozen places (volumes, projections, variables of three kinds of
        // containers), always by these members.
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
