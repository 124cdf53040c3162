using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Controllers.PersistentVolumes;

/// <summary>Matches volumes against claims.</summary>
internal static class VolumeFit
{
    public const string NoProvisioner = "kubernetes.io/no-provisioner";

    /// <summary>Returns whether the scheduler must find a volume for a class's claims before it binds a pod.</summary>
    public static bool WaitsForScheduler(StorageClass storageClass) =>
        storageClass is { VolumeBindingMode: "WaitForFirstConsumer", Provisioner: not StorageClass.Local };

    /// <summary>Returns whether an external provisioner created a volume, and so deletes it once released.</summary>
    public static bool HasExternalDeleter(PersistentVolume volume) =>
        volume.Metadata.Annotations?.GetValueOrDefault("pv.kubernetes.io/provisioned-by")
            is not (null or "" or StorageClass.Local);

    /// <summary>Returns the volumes that match a claim: those reserved for it first, then the smallest.</summary>
    public static IEnumerable<PersistentVolume> Matching(
        IEnumerable<PersistentVolume> volumes, PersistentVolumeClaim claim) => volumes
        .Where(volume => MismatchOf(volume, claim) is null).OrderBy(volume => volume.Spec.ClaimRef is null)
        .ThenBy(SizeOf);

    public static bool IsReachable(PersistentVolume volume, string node, IReadOnlyDictionary<string, string>? labels) =>
        (volume.LocalNode ?? node) == node && volume.Spec.NodeAffinity?.Required?.NodeSelectorTerms.Any(term =>
            term.MatchExpressions.Length + term.MatchFields.Length > 0
            && term.MatchExpressions.All(one => one.Accepts(labels?.GetValueOrDefault(one.Key)))
            && term.MatchFields.All(one => one.Accepts(node))) != false;

    /// <summary>
    /// Returns the reason for a mismatch, worded to follow "volume X", or null if the volume matches.
    /// </summary>
    public static string? MismatchOf(PersistentVolume volume, PersistentVolumeClaim claim)
    {
        if (volume.Metadata.IsBeingDeleted) return "is being deleted";
        if (volume.IsReservedForOtherThan(claim.Metadata)) return "already bound to a different claim.";
        if (volume is { Spec.ClaimRef: null, Status.Phase: VolumePhase.Released })
        {
            return "is released and not yet available";
        }

        if ((volume.Spec.StorageClassName ?? "") != (claim.Spec.StorageClassName ?? ""))
        {
            return $"is of storage class \"{volume.Spec.StorageClassName}\"";
        }

        if (SizeOf(volume) < SizeOf(claim)) return $"is too small: {SizeOf(volume)}, requested {SizeOf(claim)}";
        if ((volume.Spec.VolumeMode ?? "Filesystem") != (claim.Spec.VolumeMode ?? "Filesystem"))
        {
            return $"has volumeMode {volume.Spec.VolumeMode}";
        }

        if (claim.Spec.AccessModes.Any(mode => !volume.Spec.AccessModes.Contains(mode)))
        {
            return $"offers only {string.Join(", ", volume.Spec.AccessModes)}";
        }

        return claim.Spec.Selector?.Matches(volume.Metadata.Labels) == false ? "does not match the selector" : null;
    }

    public static Quantity SizeOf(PersistentVolume volume) => Read(volume.Spec.Capacity);

    public static Quantity SizeOf(PersistentVolumeClaim claim) => Read(claim.Spec.Resources.Requests);

    private static Quantity Read(IReadOnlyDictionary<string, string>? amounts) =>
        amounts?.GetValueOrDefault("storage") is { } text && Quantity.TryParse(text, out var size)
            ? size
            : Quantity.Zero;
}
