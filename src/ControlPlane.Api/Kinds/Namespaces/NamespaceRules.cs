using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Namespaces;

internal sealed class NamespaceRules() : KindRules(hasStatus: true)
{
    private const string ContentFinalizer = "kubernetes";

    public override ImmutableArray<string> SelectableFields => ["status.phase"];

    // This label lets namespace selectors match by name.
    public override void Default(JsonObject document)
    {
        if (document.TryGetText(out var name, "metadata", "name"))
        {
            document.ObjectOrNew("metadata").ObjectOrNew("labels").Default("kubernetes.io/metadata.name", name);
        }
    }

    public override void PrepareForCreate(JsonObject document, in WriteContext context)
    {
        base.PrepareForCreate(document, context);
        // Default again, because a generated name is not known earlier.
        Default(document);
        document["status"] = new JsonObject { ["phase"] = NamespacePhase.Active };
        var spec = document.ObjectOrNew("spec");
        var finalizers = spec["finalizers"] as JsonArray ?? [];
        spec["finalizers"] = finalizers;
        if (!finalizers.Any(finalizer => finalizer?.ToString() == ContentFinalizer))
        {
            finalizers.Add((JsonNode)ContentFinalizer);
        }
    }

    public override void PrepareForUpdate(
        JsonObject updated, JsonObject existing, string? subresource, in WriteContext context)
    {
        base.PrepareForUpdate(updated, existing, subresource, context);
        // Only the finalize subresource may change spec.finalizers. Otherwise a PUT of a stale copy would restore them.
        if (subresource is null) updated.Restore("spec", existing);
        if (subresource == "finalize" && updated.Count("spec", "finalizers") == 0) updated["spec"] = new JsonObject();
    }

    public override void AdmitDeletion(ResourceKey key)
    {
        if (key.Name is not ("default" or "kube-system" or "kube-public")) return;
        throw ApiErrors.Forbidden(key.Resource, key.Name, "this namespace may not be deleted");
    }

    public override void MarkDeleted(JsonObject document, long graceSeconds) =>
        document.ObjectOrNew("status")["phase"] = NamespacePhase.Terminating;

    // Deletion is blocked until the namespace is empty.
    public override bool IsHeld(JsonObject document) => document.Texts("spec", "finalizers").Count > 0;

    internal override void Check(ObjectCheck document)
    {
        ListAnnotation.Validate(document, Namespace.IngressDomainsAnnotation, domain => domain switch
        {
            "*" => null,
            ['*', ..] => "a domain includes its subdomains, so omit the wildcard",
            _ => ObjectNames.Dns1123SubdomainProblem(domain),
        });
        document.Child("spec")?.Syntax("finalizers", ObjectNames.QualifiedNameProblem);
    }

    internal override void CheckStatus(ObjectCheck document)
    {
        var isDeleted = document.Value.At("metadata", "deletionTimestamp") is not null;
        var expected = isDeleted ? NamespacePhase.Terminating : NamespacePhase.Active;
        if (document.Value.TextOrNull("status", "phase") is not { } phase || phase == expected) return;
        document.ChildOrEmpty("status").Invalid("phase",
            $"must be '{expected}', which follows from `deletionTimestamp`");
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        [Cell.Name(document), document.Text("status", "phase"), Cell.Age(document, now)];
}
