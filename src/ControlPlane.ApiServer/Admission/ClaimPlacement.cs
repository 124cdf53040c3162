using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission;

/// <summary>
/// Assigns a pod's claims to the node that the pod is bound to. The claims and the pod change in one revision, so the
/// first pod determines where the data is stored and no later pod is bound to another node (ADR 28).
/// </summary>
internal static class ClaimPlacement
{
    /// <returns>
    /// All of the pod's claims, with this node set on those that had none. The binding must require that none of them
    /// changed: a claim deleted concurrently would lose its data under a running pod.
    /// </returns>
    /// <exception cref="ApiException">422 if a claim is missing, is being deleted, or is on another node.</exception>
    public static IReadOnlyCollection<Replacement> Assign(StoreView view, JsonObject pod, string node)
    {
        List<Replacement>? claims = null;
        foreach (var volume in pod.Items("spec", "volumes"))
        {
            if (StoredPods.ClaimOf(pod, volume) is not { Length: > 0 } name) continue;
            var record = view.Find(PersistentVolumeClaim.Resource, pod.Metadata().Text("namespace"), name)
                ?? throw Rejection(pod, node, $"persistentvolumeclaim \"{name}\" not found");
            if (claims?.Any(other => other.Existing == record) == true) continue;
            var claim = StoredObjects.ToDocument(record);
            if (claim.Metadata().Has("deletionTimestamp"))
            {
                throw Rejection(pod, node, $"persistentvolumeclaim \"{name}\" is being deleted");
            }

            if (NodeOf(view, claim) is { Length: > 0 } claimNode)
            {
                if (claimNode != node)
                {
                    throw Rejection(pod, node, $"persistentvolumeclaim \"{name}\" is on node \"{claimNode}\"");
                }

                (claims ??= []).Add(Replacement.Unchanged(record));
                continue;
            }

            if (claim.Text("spec", "volumeName").Length > 0)
            {
                (claims ??= []).Add(Replacement.Unchanged(record));
                continue;
            }

            claim.Metadata().ObjectOrNew("annotations")[PersistentVolumeClaim.SelectedNodeAnnotation] = node;
            (claims ??= []).Add(new Replacement(record, StoredForm.Encode(claim)));
        }

        return claims ?? [];
    }

    // A statically provisioned volume can be on any node; the scheduler checks its node affinity.
    private static string NodeOf(StoreView view, JsonObject claim)
    {
        if (!claim.TryGetText(out var volume, "spec", "volumeName"))
        {
            return claim.Metadata().Text("annotations", PersistentVolumeClaim.SelectedNodeAnnotation);
        }

        return view.Find(PersistentVolume.Resource, null, volume) is { } record
            ? StoredObjects.ToObject(PersistentVolume.Resource, record).As<PersistentVolume>().LocalNode ?? ""
            : "";
    }

    private static ApiException Rejection(JsonObject pod, string node, string detail)
    {
        var errors = new FieldErrors();
        errors.Invalid("target.name", $"\"{node}\"", detail);
        return ApiErrors.Invalid(Pod.Resource.Kind, pod.Metadata().Text("name"), errors);
    }
}
