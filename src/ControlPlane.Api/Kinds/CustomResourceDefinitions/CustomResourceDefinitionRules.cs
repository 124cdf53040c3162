using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.AdmissionRegistration;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.CustomResourceDefinitions;

internal sealed class CustomResourceDefinitionRules() : KindRules(hasStatus: true, hasGeneration: true)
{
    private const string Approval = "api-approved.kubernetes.io";

    public override void Default(JsonObject document)
    {
        var spec = document.ObjectOrNew("spec");
        var names = spec.ObjectOrNew("names");
        if (names.Text("kind") is { Length: > 0 } kind)
        {
            names.DefaultText("singular", kind.ToLowerInvariant());
            names.DefaultText("listKind", kind + "List");
        }

        spec.Default("conversion", new JsonObject { ["strategy"] = "None" });
        WebhookClientValidation.Default(spec.Object("conversion", "webhook", "clientConfig"));
        if (spec.Flag("preserveUnknownFields") == false) spec.Remove("preserveUnknownFields");
        // Go's type for this subresource has no fields.
        foreach (var version in spec.Items("versions")) version.Object("subresources", "status")?.Clear();
        SchemaKeywords.Normalize(document);
    }

    public override void Warn(JsonObject document, ICollection<string> warnings)
    {
        base.Warn(document, warnings);
        foreach (var path in SchemaKeywords.FindMistyped(document))
        {
            warnings.Add($"{path}: has the wrong type, so Go clients drop or reject it; correct or remove it");
        }
    }

    // No type rule applies inside a definition, and its schemas can be large.
    internal override void CheckWithTypes(ObjectCheck document) => Check(document);

    internal override void Check(ObjectCheck document)
    {
        var spec = document.ChildOrEmpty("spec");
        var group = spec.Text("group");
        var plural = spec.Text("names", "plural");
        if (document.Text("metadata", "name") is var name && name != $"{plural}.{group}")
        {
            document.ChildOrEmpty("metadata").Invalid("name", name,
                $"must be spec.names.plural+\".\"+spec.group, which is \"{plural}.{group}\"");
        }

        ValidateGroup(document, group);
        ValidateNames(spec.ChildOrEmpty("names"));
        spec.OneOf("scope", "Cluster", "Namespaced");
        if (spec.IsTrue("preserveUnknownFields"))
        {
            spec.Invalid("preserveUnknownFields", "must be false; mark free-form parts of the schema"
            + " with x-kubernetes-preserve-unknown-fields: true");
        }

        ValidateConversion(spec.ChildOrEmpty("conversion"));
        new VersionChecks().Check(spec);
    }

    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource)
    {
        var spec = updated.ChildOrEmpty("spec");
        var before = existing["spec"];
        var names = spec.ChildOrEmpty("names");
        spec.Immutable(before, "group");
        names.Immutable(before.At("names"), "plural");
        if (DefinitionConditions.IsTrue(existing, "Established"))
        {
            spec.Immutable(before, "scope");
            names.Immutable(before.At("names"), "kind");
        }

        var versions = spec.Items("versions").Select(version => version.Text("name")).ToHashSet();
        updated.Child("status")
            ?.Syntax("storedVersions", stored => versions.Contains(stored) ? null : "must appear in spec.versions");
    }

    public override void MarkDeleted(JsonObject document, long graceSeconds)
    {
        var metadata = document.Metadata();
        var finalizers = metadata.Texts("finalizers").Append(CustomResourceDefinition.CleanupFinalizer);
        metadata.SetTexts("finalizers", [.. finalizers.Distinct()]);
        document.TryGetTime(out var now, "metadata", "deletionTimestamp");
        DefinitionConditions.Set(document, "Terminating", true, "InstanceDeletionPending",
            "CustomResourceDefinition marked for deletion; CustomResource deletion will begin soon", now);
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        [Cell.Name(document), document.Text("metadata", "creationTimestamp")];

    private static void ValidateConversion(ObjectCheck conversion)
    {
        if (conversion.Require("strategy")) conversion.OneOf("strategy", "None", "Webhook");
        if (conversion.Text("strategy") != "Webhook")
        {
            if (conversion.Has("webhook"))
            {
                conversion.Forbidden("webhook", "must not be set unless strategy is Webhook");
            }

            return;
        }

        var webhook = conversion.ChildOrEmpty("webhook");
        WebhookClientValidation.Check(webhook.ChildOrEmpty("clientConfig"));
        WebhookClientValidation.ReviewVersions(webhook, "conversionReviewVersions");
    }

    private static void ValidateGroup(ObjectCheck document, string group)
    {
        var spec = document.ChildOrEmpty("spec");
        if (group.Length == 0) spec.Required("group");
        else if (ObjectNames.Dns1123SubdomainProblem(group) is { } problem) spec.Invalid("group", problem);
        else if (!group.Contains('.')) spec.Invalid("group", "should be a domain with at least one dot");
        else if (ResourceFacts.HasGroup(group))
        {
            spec.Invalid("group",
                "this group is reserved for built-in kinds; use a group of your own, such as \"example.dev\"");
        }
        else if ((group.EndsWith(".k8s.io") || group.EndsWith(".kubernetes.io"))
            && document.Text("metadata", "annotations", Approval).Length == 0)
        {
            document.ChildOrEmpty("metadata").Required(("annotations", Approval),
                "protected groups must have approval annotation"
                + $" \"{Approval}\", see https://github.com/kubernetes/enhancements/pull/1111");
        }
    }

    private static void ValidateNames(ObjectCheck names)
    {
        foreach (var field in (ReadOnlySpan<string>)["plural", "singular", "kind", "listKind"])
        {
            if (names.Text(field).Length == 0) continue;
            names.Syntax(field, name => ObjectNames.Dns1035LabelProblem(name.ToLowerInvariant()));
        }

        if (names.Text("kind") is { Length: > 0 } kind && kind == names.Text("listKind"))
        {
            names.Invalid("listKind", "kind and listKind may not be the same");
        }

        names.Syntax("shortNames", ObjectNames.Dns1035LabelProblem);
        names.Syntax("categories", ObjectNames.Dns1035LabelProblem);
    }
}
