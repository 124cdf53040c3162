using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Gives the claims of a pod to the node that the pod is bound to. Both change in one revision, so the first
/// pod decides where the data lies, and no later pod is bound elsewhere (docs/adr/0028).</summary>
internal static class ClaimPlacement
{
    /// <returns>All claims of the pod, those that had no node yet with this one. None may change before the pod is
    /// bound: one that is deleted at this very moment would lose its data under a running pod.</returns>
    /// <exception cref="ApiException">422: a claim is missing, is being deleted, or lies on another node.</exception>
    public static IReadOnlyCollection<Replacement> Take(StoreView view, JsonObject pod, string node)
    {
        List<Replacement>? taken = null;
        foreach (var volume in pod.Items("spec", "volumes"))
        {
            if (StoredPods.ClaimOf(pod, volume) is not { Length: > 0 } name) continue;
            var record = view.Find(PersistentVolumeClaim.Resource, pod.Metadata().Text("namespace"), name)
                ?? throw Refusal(pod, node, $"persistentvolumeclaim \"{name}\" not found");
            if (taken?.Any(other => other.Existing == record) == true) continue;
            var claim = StoredObjects.ToDocument(record);
            if (claim.Metadata().Has("deletionTimestamp"))
            {
                throw Refusal(pod, node, $"persistentvolumeclaim \"{name}\" is being deleted");
            }

            if (NodeOf(view, claim) is { Length: > 0 } home)
            {
                if (home != node)
                {
                    throw Refusal(pod, node, $"persistentvolumeclaim \"{name}\" lies on node \"{home}\"");
                }

                (taken ??= []).Add(Replacement.Unchanged(record));
                continue;
            }

            if (claim.Text("spec", "volumeName").Length > 0)
            {
                (taken ??= []).Add(Replacement.Unchanged(record));
                continue;
            }

            claim.Metadata().ObjectOrNew("annotations")[PersistentVolumeClaim.SelectedNodeAnnotation] = node;
            (taken ??= []).Add(new Replacement(record, StoredForm.Encode(claim)));
        }

        return taken ?? [];
    }

    // A volume that an administrator has made may be on any node, and the scheduler looks at its affinity.
    private static string NodeOf(StoreView view, JsonObject claim)
    {
        if (!claim.TryGetText(out var volume, "spec", "volumeName"))
        {
            return claim.Metadata().Text("annotations", PersistentVolumeClaim.SelectedNodeAnnotation);
        }

        return view.Find(PersistentVolume.Resource, null, volume) is { } record
            ? StoredObjects.ToDocument(record).Text(PersistentVolume.NodeField.Split('.'))
            : "";
    }

    private static ApiException Refusal(JsonObject pod, string node, string detail)
    {
        var errors = new FieldErrors();
        errors.Invalid("target.name", $"\"{node}\"", detail);
        return ApiErrors.Invalid(Pod.Resource.Kind, pod.Metadata().Text("name"), errors);
    }
}
