using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.StorageClasses;

namespace ControlPlane.Controllers.PersistentVolumes;

/// <summary>Builds PersistentVolume documents and patches for claims.</summary>
public static class VolumeDocument
{
    internal const string ProvisionedBy = "pv.kubernetes.io/provisioned-by";

    /// <summary>Marks a <c>claimRef</c> or <c>volumeName</c> that the control plane chose, and so may undo.</summary>
    internal const string BoundByController = "pv.kubernetes.io/bound-by-controller";

    /// <summary>Builds a volume backed by a directory on a node, pre-bound to the claim.</summary>
    public static JsonObject OfDirectory(PersistentVolumeClaim claim, StorageClass storageClass, string node)
    {
        var name = ProvisionedNameOf(claim);
        return new JsonObject
        {
            ["apiVersion"] = "v1",
            ["kind"] = "PersistentVolume",
            ["metadata"] = new JsonObject
            {
                ["name"] = name,
                ["annotations"] = new JsonObject { [ProvisionedBy] = StorageClass.Local },
                ["finalizers"] =
                    new JsonArray(PersistentVolume.ProtectionFinalizer, PersistentVolume.DirectoryFinalizer),
            },
            ["spec"] = new JsonObject
            {
                ["accessModes"] = new JsonArray([.. claim.Spec.AccessModes.Select(mode => (JsonNode)mode)]),
                ["capacity"] = SizeOf(claim),
                ["claimRef"] = Reference(claim),
                ["csi"] = new JsonObject
                {
                    ["driver"] = StorageClass.Local,
                    ["volumeHandle"] = name,
                    ["volumeAttributes"] = new JsonObject { [PersistentVolume.NodeAttribute] = node },
                },
                ["nodeAffinity"] = new JsonObject
                {
                    ["required"] = new JsonObject { ["nodeSelectorTerms"] = new JsonArray(OnlyOn(node)) },
                },
                ["persistentVolumeReclaimPolicy"] = storageClass.ReclaimPolicy ?? "Delete",
                ["storageClassName"] = storageClass.Metadata.Name,
                ["volumeMode"] = "Filesystem",
            },
        };
    }

    /// <summary>Returns a patch that binds a volume to a claim.</summary>
    public static JsonObject BindPatch(PersistentVolume volume, PersistentVolumeClaim claim)
    {
        var patch = new JsonObject { ["spec"] = new JsonObject { ["claimRef"] = Reference(claim) } };
        if (volume.Spec.ClaimRef is null) patch.Metadata().ObjectOrNew("annotations")[BoundByController] = "yes";
        return patch;
    }

    /// <summary>Returns a patch that undoes <see cref="BindPatch"/>. A user's reservation by name stays.</summary>
    public static JsonObject UnbindPatch(PersistentVolume volume)
    {
        var patch = new JsonObject();
        if (volume.Metadata.Annotations?.ContainsKey(BoundByController) == true)
        {
            patch.Metadata().ObjectOrNew("annotations")[BoundByController] = null;
            patch.ObjectOrNew("spec")["claimRef"] = null;
        }
        else patch.ObjectOrNew("spec").ObjectOrNew("claimRef")["uid"] = null;

        return patch;
    }

    /// <summary>Returns a patch that sets a volume's capacity to its claim's request.</summary>
    public static JsonObject ExpandPatch(PersistentVolumeClaim claim) =>
        new() { ["spec"] = new JsonObject { ["capacity"] = SizeOf(claim) } };

    /// <summary>Returns the name of a claim's new volume. It has the UID, so that provisioning is idempotent.</summary>
    internal static string ProvisionedNameOf(PersistentVolumeClaim claim) => $"pvc-{claim.Metadata.Uid}";

    /// <summary>Returns whether an external provisioner created a volume, and so deletes it once released.</summary>
    internal static bool HasExternalDeleter(PersistentVolume volume) =>
        volume.Metadata.Annotations?.GetValueOrDefault(ProvisionedBy) is not (null or "" or StorageClass.Local);

    private static JsonObject SizeOf(PersistentVolumeClaim claim) =>
        new() { ["storage"] = claim.Spec.Resources.Requests?.GetValueOrDefault("storage") ?? "0" };

    private static JsonObject Reference(PersistentVolumeClaim claim) => new()
    {
        ["apiVersion"] = "v1",
        ["kind"] = "PersistentVolumeClaim",
        ["namespace"] = claim.Metadata.Namespace,
        ["name"] = claim.Metadata.Name,
        ["uid"] = claim.Metadata.Uid,
    };

    private static JsonObject OnlyOn(string node) => new()
    {
        ["matchExpressions"] = new JsonArray(new JsonObject
        {
            ["key"] = "kubernetes.io/hostname",
            ["operator"] = "In",
            ["values"] = new JsonArray(node),
        }),
    };
}
