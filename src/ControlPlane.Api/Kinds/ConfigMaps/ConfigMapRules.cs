using System.Collections.Immutable;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.ConfigMaps;

internal sealed class ConfigMapRules : KindRules
{
    internal override void ValidateKind(JsonObject document, FieldErrors errors)
    {
        CheckClusterRanges(document, errors);
        long sizeBytes = 0;
        if (document.Object("data") is { } data)
        {
            foreach (var (key, value) in data)
            {
                DataKeys.Check($"data[{key}]", key, errors);
                if (document.Object("binaryData")?.ContainsKey(key) == true)
                {
                    errors.Invalid($"data[{key}]", $"\"{key}\"", "duplicate of key present in binaryData");
                }

                sizeBytes += Encoding.UTF8.GetByteCount(value?.ToString() ?? "");
            }
        }

        if (document.Object("binaryData") is { } binary)
        {
            foreach (var (key, value) in binary)
            {
                DataKeys.Check($"binaryData[{key}]", key, errors);
                sizeBytes += DataKeys.CheckBase64($"binaryData[{key}]", value, errors);
            }
        }

        // kube-apiserver reports this error with the field path "[]".
        if (sizeBytes > DataKeys.SizeMaxBytes) errors.TooLong("[]", DataKeys.SizeMaxBytes);
    }

    public override void ValidateUpdate(
        JsonObject updated, JsonObject existing, string? subresource, FieldErrors errors) =>
        DataKeys.CheckImmutable(updated, existing, errors, "data", "binaryData");

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        [Cell.Name(document), document.Count("data") + document.Count("binaryData"), Cell.Age(document, now)];

    // Servers and agents read this particular ConfigMap, so it must stay parsable.
    private static void CheckClusterRanges(JsonObject document, FieldErrors errors)
    {
        if (document.Text("metadata", "name") != ClusterRanges.ConfigMapName
            || document.Text("metadata", "namespace") != ClusterRanges.ConfigMapNamespace) return;
        try
        {
            _ = ClusterRanges.Read(document.Object("data"));
        }
        catch (FormatException wrong)
        {
            errors.Forbidden("data", wrong.Message);
        }
    }
}
