using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.HorizontalPodAutoscalers;

/// <summary>The rules for <c>autoscaling/v1</c>, which convert the object and apply the v2 rules.</summary>
internal sealed class AutoscalerV1Rules() : KindRules(hasStatus: true)
{
    private static readonly HorizontalPodAutoscalerRules V2Rules = new();
    private static readonly TypeWarnings V2Warnings = new(AutoscalerWarnings.All);

    public override void Default(JsonObject document)
    {
        // Validation reports the malformed annotation.
        if (FirstAutoscalerVersion.FindMalformedAnnotation(document) is not null) return;
        var v2 = FirstAutoscalerVersion.ToSecond(document);
        V2Rules.Default(v2);
        var complete = FirstAutoscalerVersion.From(v2);
        document["spec"] = complete["spec"]!.DeepClone();
        RestoreAnnotations(document, complete, FirstAutoscalerVersion.Metrics, FirstAutoscalerVersion.Behavior);
    }

    public override void PrepareForCreate(JsonObject document, in WriteContext context)
    {
        base.PrepareForCreate(document, context);
        document["status"] = new JsonObject { ["currentReplicas"] = 0, ["desiredReplicas"] = 0 };
        RestoreStatusAnnotations(document, []);
    }

    public override void PrepareForUpdate(
        JsonObject updated, JsonObject existing, string? subresource, in WriteContext context)
    {
        base.PrepareForUpdate(updated, existing, subresource, context);
        // Annotations that carry status fields change only with the status, and spec annotations only with the spec.
        if (subresource != "status") RestoreStatusAnnotations(updated, existing);
        else
        {
            RestoreAnnotations(updated, existing, FirstAutoscalerVersion.Metrics, FirstAutoscalerVersion.Behavior);
        }
    }

    internal override void Check(ObjectCheck document)
    {
        if (ToV2(document) is { } v2) V2Rules.Check(v2);
    }

    internal override void CheckStatus(ObjectCheck document)
    {
        if (ToV2(document) is { } v2) V2Rules.CheckStatus(v2);
    }

    public override void Warn(JsonObject document, ICollection<string> warnings) =>
        V2Warnings.Add(FirstAutoscalerVersion.ToSecond(document), HorizontalPodAutoscaler.Resource, warnings);

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        V2Rules.Cells(FirstAutoscalerVersion.ToSecond(document), now);

    private static ObjectCheck? ToV2(ObjectCheck document)
    {
        if (FirstAutoscalerVersion.FindMalformedAnnotation(document.Value) is { } broken)
        {
            document.ChildOrEmpty("metadata").Invalid(("annotations", broken),
                "must be JSON in the autoscaling/v1 format");
            return null;
        }

        // The content of the annotations has not been checked against a schema yet.
        var v2 = FirstAutoscalerVersion.ToSecond(document.Value);
        DocumentReader.Clean(v2, HorizontalPodAutoscaler.Resource, FieldValidation.Ignore, [], []);
        return document.Alias("", v2);
    }

    private static void RestoreStatusAnnotations(JsonObject document, JsonObject source) => RestoreAnnotations(
        document, source, FirstAutoscalerVersion.CurrentMetrics, FirstAutoscalerVersion.Conditions);

    private static void RestoreAnnotations(JsonObject document, JsonObject source, params ReadOnlySpan<string> names)
    {
        var metadata = document.Metadata();
        var annotations = metadata.ObjectOrNew("annotations");
        foreach (var name in names) annotations.Restore(name, source.Object("metadata", "annotations") ?? []);
        if (annotations.Count == 0) metadata.Remove("annotations");
    }
}
