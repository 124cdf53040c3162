using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.EphemeralVolumes;

/// <summary>Creates the claim <c>POD-VOLUME</c> for each generic ephemeral volume. The pod owns the claim, so garbage
/// collection deletes it with the pod.</summary>
public sealed class EphemeralVolumeReconciler : IReconciler<Pod>
{
    // Poll, because deleting a claim with another owner (such as the pod's predecessor) does not requeue this pod.
    private static readonly TimeSpan ConflictRetryInterval = TimeSpan.FromSeconds(2);

    public static string Name => "ephemeral-volume-controller";

    public static Interest Interest => Interest
        .For<Pod>(pod => pod.Spec.Volumes.Any(volume => volume.Ephemeral is not null))
        .Owns<PersistentVolumeClaim>();

    public Plan Reconcile(Pod resource, World world)
    {
        var plan = new Plan();
        if (!resource.IsAlive) return plan;
        foreach (var volume in resource.Spec.Volumes)
        {
            if (volume.Ephemeral?.VolumeClaimTemplate is not { ValueKind: JsonValueKind.Object } template) continue;
            var name = volume.ClaimNameIn(resource.Metadata.Name)!;
            if (world.Get<PersistentVolumeClaim>(resource.Metadata.Namespace, name) is not { } claim)
            {
                if (!world.MayCreate) continue;
                plan.Create(PersistentVolumeClaim.Resource,
                    () => ClaimOf(resource, name, JsonObject.Create(template)!));
            }
            else if (EphemeralVolumeSource.OwnershipError(resource.Metadata, claim.Metadata) is { } error)
            {
                plan.Event(resource, "Warning", "FailedBinding", $"ephemeral volume {volume.Name}: {error}");
                plan.RequeueAfter(ConflictRetryInterval);
            }
        }

        return plan;
    }

    private static JsonObject ClaimOf(Pod pod, string name, JsonObject template) => new()
    {
        ["apiVersion"] = "v1",
        ["kind"] = "PersistentVolumeClaim",
        ["metadata"] = new JsonObject
        {
            ["name"] = name,
            ["namespace"] = pod.Metadata.Namespace,
            ["labels"] = template.Object("metadata", "labels")?.DeepClone(),
            ["annotations"] = template.Object("metadata", "annotations")?.DeepClone(),
            ["ownerReferences"] = new JsonArray(
                JsonSerializer.SerializeToNode(OwnerReference.To(pod), KindJson.OwnerReference)),
        },
        ["spec"] = template.Object("spec")?.DeepClone(),
    };
}
