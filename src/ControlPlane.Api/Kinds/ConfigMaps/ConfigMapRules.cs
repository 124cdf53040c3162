using System.Collections.Immutable;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.ConfigMaps;

internal sealed class ConfigMapRules : KindRules
{
    internal override void Check(ObjectCheck document)
    {
        CheckClusterRanges(document);
        long sizeBytes = 0;
        if (document.Value.Object("data") is { } data)
        {
            foreach (var (key, value) in data)
            {
                DataKeys.Check(document, "data", key);
                if (document.Value.Object("binaryData")?.ContainsKey(key) == true)
                {
                    document.Invalid(("data", key), key, "duplicate of key present in binaryData");
                }

                sizeBytes += Encoding.UTF8.GetByteCount(value?.ToString() ?? "");
            }
        }

        if (document.Value.Object("binaryData") is { } binary)
        {
            foreach (var (key, _) in binary)
            {
                DataKeys.Check(document, "binaryData", key);
                sizeBytes += DataKeys.CheckBase64(document, "binaryData", key);
            }
        }

        // kube-apiserver reports this error with the field path "[]".
        if (sizeBytes > DataKeys.SizeMaxBytes) document.TooLong(("", ""), DataKeys.SizeMaxBytes);
    }

    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource) =>
        DataKeys.CheckImmutable(updated, existing, "data", "binaryData");

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        [Cell.Name(document), document.Count("data") + document.Count("binaryData"), Cell.Age(document, now)];

    // Servers and agents read this particular ConfigMap, so it must stay parsable.
    private static void CheckClusterRanges(ObjectCheck document)
    {
        if (document.Text("metadata", "name") != ClusterRanges.ConfigMapName
            || document.Text("metadata", "namespace") != ClusterRanges.ConfigMapNamespace) return;
        try
        {
            _ = ClusterRanges.Read(document.Value.Object("data"));
        }
        catch (FormatException wrong)
        {
            document.Forbidden("data", wrong.Message);
        }
    }
}
