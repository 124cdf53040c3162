using System.Text.Json.Nodes;
using ControlPlane.Api.FieldManagement;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.ApiServer.Context;

namespace ControlPlane.ApiServer.Writes;

/// <summary>Gives the removal of a field its intended effect, where the defaults would undo it (ADR 275).</summary>
internal static class RemovedFields
{
    /// <summary>Adjusts the document of an update. Call it before the document is cleaned and defaulted.</summary>
    public static void Apply(PipelineContext context, Draft draft)
    {
        if (draft.Subresource is not null || !DerivedFields.AppliesTo(draft.Resource)) return;
        KeepAutoscaledCount(context, draft);

        // `kubectl apply set-last-applied` changes only the annotation, in order to disown fields.
        var patch = draft.Patch as JsonObject;
        if (patch?.All(member => member.Key == "metadata") == true) return;
        if (AppliedManifests(draft) is var (before, after))
        {
            DerivedFields.RemoveStale(draft.Resource, before, after, draft.Document);
        }
        else if (patch is not null)
        {
            FollowNulls(draft, patch);
        }
    }

    // Returns null unless the update is a client-side apply of another manifest.
    private static (JsonObject Before, JsonObject After)? AppliedManifests(Draft draft)
    {
        var previous = draft.OldObject.Text("metadata", "annotations", LastApplied.Annotation);
        if (previous == draft.Document.Text("metadata", "annotations", LastApplied.Annotation)) return null;
        if (LastApplied.Of(draft.OldObject!) is not { } before) return null;
        if (LastApplied.Of(draft.Document) is not { } after) return null;
        var version = draft.Resource.Kind.ApiVersion;
        return before.Text("apiVersion") == version && after.Text("apiVersion") == version ? (before, after) : null;
    }

    // Helm keeps its previous manifest to itself, so only the patch shows what was removed.
    private static void FollowNulls(Draft draft, JsonObject patch)
    {
        if (draft.Resource.Kind == Secret.Resource.Kind)
        {
            foreach (var (key, value) in patch.Object("stringData") ?? [])
            {
                if (value is null && patch.At("data", key) is null) draft.Document.Object("data")?.Remove(key);
            }
        }

        if (KindTable.RulesOf(draft.Resource).PodTemplatePath is not { } template) return;
        string[] path = [.. template.Split('.'), "spec"];
        if (patch.Object(path) is { } changes && changes.ContainsKey("serviceAccountName")
            && changes.Text("serviceAccountName").Length == 0 && changes["serviceAccount"] is null)
        {
            draft.Document.Object(path)?.Remove("serviceAccount");
        }
    }

    // The default of one replica would stop the other pods until the autoscaler's next run.
    private static void KeepAutoscaledCount(PipelineContext context, Draft draft)
    {
        if (draft.Document.Object("spec") is not { } spec || spec["replicas"] is not null) return;
        if (draft.OldObject.Number("spec", "replicas") is not (> 1 and var count)) return;
        var isAutoscaled = context.Values.All<HorizontalPodAutoscaler>(draft.View, draft.Namespace)
            .Select(autoscaler => autoscaler.Object.Spec.ScaleTargetRef)
            .Any(target => target.Kind == draft.Resource.Kind.Kind && target.Name == draft.PathName);
        if (isAutoscaled) spec["replicas"] = JsonNumbers.Create(count);
    }
}
