using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Secrets;

internal sealed class SecretRules : KindRules
{
    public override ImmutableArray<string> SelectableFields => ["type"];

    public override void Default(JsonObject document)
    {
        document.DefaultText("type", "Opaque");
        if (document.Object("stringData") is not { } plain) return;

        // stringData is write-only. It overrides data and is never stored.
        document.Remove("stringData");
        if (plain.Count == 0) return;
        var data = document.ObjectOrNew("data");
        foreach (var (key, value) in plain)
        {
            data[key] = Convert.ToBase64String(Encoding.UTF8.GetBytes(value?.ToString() ?? ""));
        }
    }

    internal override void Check(ObjectCheck document)
    {
        long sizeBytes = 0;
        var data = document.Value.Object("data") ?? [];
        foreach (var (key, _) in data)
        {
            DataKeys.Check(document, "data", key);
            sizeBytes += DataKeys.CheckBase64(document, "data", key);
        }

        if (sizeBytes > DataKeys.SizeMaxBytes) document.TooLong("data", DataKeys.SizeMaxBytes);
        CheckType(document, data);
    }

    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource)
    {
        if (updated.Text("type") != existing.Text("type")) updated.Invalid("type", "field is immutable");
        DataKeys.CheckImmutable(updated, existing, "data");
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        [Cell.Name(document), document.Text("type"), document.Count("data"), Cell.Age(document, now)];

    private static void CheckType(ObjectCheck document, JsonObject data)
    {
        switch (document.Text("type"))
        {
            case "kubernetes.io/service-account-token":
                if (!document.Value.TryGetText(out _, "metadata", "annotations", "kubernetes.io/service-account.name"))
                {
                    document.ChildOrEmpty("metadata").Required(("annotations", "kubernetes.io/service-account.name"));
                }

                break;
            case "kubernetes.io/dockercfg":
                RequireJson(document, ".dockercfg");
                break;
            case "kubernetes.io/dockerconfigjson":
                RequireJson(document, ".dockerconfigjson");
                break;
            case "kubernetes.io/basic-auth":
                if (!data.Has("username") && !data.Has("password"))
                {
                    document.Required(("data", "username"));
                    document.Required(("data", "password"));
                }

                break;
            case "kubernetes.io/ssh-auth":
                Require(document, "ssh-privatekey");
                break;
            case "kubernetes.io/tls":
                Require(document, "tls.crt");
                Require(document, "tls.key");
                break;
        }
    }

    private static bool Require(ObjectCheck document, string key)
    {
        if (document.Value.At("data", key) is not null) return true;
        document.Required(("data", key));
        return false;
    }

    private static void RequireJson(ObjectCheck document, string key)
    {
        if (!Require(document, key)) return;
        try
        {
            using var parsed = JsonDocument.Parse(Convert.FromBase64String(document.Text("data", key)));
        }
        catch (Exception invalid) when (invalid is JsonException or FormatException)
        {
            document.Invalid(("data", key), "<secret contents redacted>", "must be the JSON of a docker configuration");
        }
    }
}
