using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.AdmissionRegistration;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.CustomResourceDefinitions;

internal sealed class CustomResourceDefinitionRules() : KindRules(hasStatus: true, hasGeneration: true)
{
    private const string Approval = "api-approved.kubernetes.io";

    [Obsolete("The server's admission plug-ins select their own kinds.")]
    public override bool NamesKinds => true;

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
    }

    public override void Validate(JsonObject document, FieldErrors errors)
    {
        var spec = document.Object("spec") ?? [];
        var (group, plural) = (spec.Text("group"), spec.Text("names", "plural"));
        if (document.Text("metadata", "name") is var name && name != $"{plural}.{group}")
        {
            errors.Invalid("metadata.name", $"\"{name}\"",
                $"must be spec.names.plural+\".\"+spec.group, which is \"{plural}.{group}\"");
        }

        ValidateGroup(document, group, errors);
        ValidateNames(spec.Object("names") ?? [], errors);
        Checks.OneOf(spec, "scope", "spec", errors, "Cluster", "Namespaced");
        if (spec.Flag("preserveUnknownFields") == true)
        {
            errors.Invalid("spec.preserveUnknownFields", "true", "must be false; mark free-form parts of the schema"
            + " with x-kubernetes-preserve-unknown-fields: true");
        }

        ValidateConversion(ObjectCheck.Of(document, errors).ChildOrEmpty("spec").ChildOrEmpty("conversion"));
        new VersionChecks(errors).Check([.. spec.Items("versions")]);
    }

    public override void ValidateUpdate(
        JsonObject updated, JsonObject existing, string? subresource, FieldErrors errors)
    {
        Immutable("group");
        Immutable("names", "plural");
        if (DefinitionConditions.IsTrue(existing, "Established"))
        {
            Immutable("scope");
            Immutable("names", "kind");
        }

        var versions = updated.Items("spec", "versions").Select(version => version.Text("name")).ToHashSet();
        var stored = updated.Texts("status", "storedVersions");
        for (var i = 0; i < stored.Count; i++)
        {
            if (!versions.Contains(stored[i]))
            {
                errors.Invalid($"status.storedVersions[{i}]", $"\"{stored[i]}\"", "must appear in spec.versions");
            }
        }

        void Immutable(params string[] path)
        {
            var value = updated["spec"].At(path);
            if (JsonNode.DeepEquals(value, existing["spec"].At(path))) return;
            errors.Invalid($"spec.{string.Join('.', path)}", Fields.Show(value), "field is immutable");
        }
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

    private static void ValidateGroup(JsonObject document, string group, FieldErrors errors)
    {
        if (group.Length == 0) errors.Required("spec.group");
        else if (ObjectNames.Dns1123SubdomainProblem(group) is { } problem)
        {
            errors.Invalid("spec.group", $"\"{group}\"", problem);
        }
        else if (!group.Contains('.'))
        {
            errors.Invalid("spec.group", $"\"{group}\"", "should be a domain with at least one dot");
        }
        else if (ResourceFacts.HasGroup(group))
        {
            errors.Invalid("spec.group", $"\"{group}\"",
                "this group is reserved for built-in kinds; use a group of your own, such as \"example.dev\"");
        }
        else if ((group.EndsWith(".k8s.io") || group.EndsWith(".kubernetes.io"))
            && document.Text("metadata", "annotations", Approval).Length == 0)
        {
            errors.Required($"metadata.annotations[{Approval}]", "protected groups must have approval annotation"
                + $" \"{Approval}\", see https://github.com/kubernetes/enhancements/pull/1111");
        }
    }

    private static void ValidateNames(JsonObject names, FieldErrors errors)
    {
        foreach (var field in (ReadOnlySpan<string>)["plural", "singular", "kind", "listKind"])
        {
            if (names.Text(field) is not { Length: > 0 } name) continue;
            CheckName($"spec.names.{field}", name, name.ToLowerInvariant());
        }

        if (names.Text("kind") is { Length: > 0 } kind && kind == names.Text("listKind"))
        {
            errors.Invalid("spec.names.listKind", $"\"{kind}\"", "kind and listKind may not be the same");
        }

        foreach (var list in (ReadOnlySpan<string>)["shortNames", "categories"])
        {
            var words = names.Texts(list);
            for (var i = 0; i < words.Count; i++) CheckName($"spec.names.{list}[{i}]", words[i], words[i]);
        }

        void CheckName(string field, string name, string label)
        {
            if (ObjectNames.Dns1035LabelProblem(label) is { } problem) errors.Invalid(field, $"\"{name}\"", problem);
        }
    }
}
