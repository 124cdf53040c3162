using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Scheduling.Constraints;

/// <summary>Matches volumes against claims.</summary>
internal static class VolumeFit
{
    public const string NoProvisioner = "kubernetes.io/no-provisioner";

    /// <summary>Returns whether the scheduler must find a volume for a class's claims before it binds a pod.</summary>
    public static bool WaitsForScheduler(StorageClass storageClass) =>
        storageClass is { VolumeBindingMode: "WaitForFirstConsumer", Provisioner: not StorageClass.Local };

    public static bool IsReservedFor(PersistentVolume volume, PersistentVolumeClaim claim) =>
        volume.Spec.ClaimRef is not null && !volume.IsReservedForOtherThan(claim.Metadata);

    /// <summary>
    /// Returns the volumes that a claim without a <c>volumeName</c> can have. Those reserved for it come first, and
    /// need neither its class nor its selector. The others are ordered by their number of access modes, then by size.
    /// </summary>
    public static IEnumerable<PersistentVolume> Matching(
        IEnumerable<PersistentVolume> volumes, PersistentVolumeClaim claim) => volumes
        .Where(volume => Matches(volume, claim))
        .OrderBy(volume => volume.Spec.ClaimRef is null)
        .ThenBy(volume => volume.Spec.ClaimRef?.Uid != claim.Metadata.Uid)
        .ThenBy(volume => volume.Spec.AccessModes.Length)
        .ThenBy(SizeOf);

    public static bool Matches(PersistentVolume volume, PersistentVolumeClaim claim)
    {
        if (volume.Spec.ClaimRef is not null) return IsReservedFor(volume, claim) && MismatchOf(volume, claim) is null;
        return MismatchOf(volume, claim) is null && claim.Spec.Selector?.Matches(volume.Metadata.Labels) != false;
    }

    public static bool IsReachable(PersistentVolume volume, string node, IReadOnlyDictionary<string, string>? labels) =>
        (volume.LocalNode ?? node) == node && volume.Spec.NodeAffinity?.Required?.NodeSelectorTerms.Any(term =>
            term.MatchExpressions.Length + term.MatchFields.Length > 0
            && term.MatchExpressions.All(one => one.Accepts(labels?.GetValueOrDefault(one.Key)))
            && term.MatchFields.All(one => one.Accepts(node))) != false;

    /// <summary>
    /// Returns the reason for a mismatch, worded to follow "volume X", or null. It ignores the selector, which applies
    /// only if neither object names the other.
    /// </summary>
    public static string? MismatchOf(PersistentVolume volume, PersistentVolumeClaim claim)
    {
        if (volume.Metadata.IsBeingDeleted) return "is being deleted";
        if (volume.IsReservedForOtherThan(claim.Metadata)) return "already bound to a different claim.";
        if (volume.Spec.ClaimRef is null && volume.ClassName != claim.ClassName)
        {
            return $"is of storage class \"{volume.ClassName}\"";
        }

        if ((volume.Spec.VolumeAttributesClassName ?? "") != (claim.Spec.VolumeAttributesClassName ?? ""))
        {
            return $"has volumeAttributesClassName \"{volume.Spec.VolumeAttributesClassName}\"";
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

        return null;
    }

    /// <summary>Returns why the built-in provisioner can never provide a claim's volume, or null.</summary>
    public static string? ProvisioningErrorOf(PersistentVolumeClaim claim)
    {
        if (claim.Spec.VolumeMode == "Block") return "local volumes do not support volumeMode Block; use Filesystem";
        if (claim.Spec.DataSourceRef is { } source)
        {
            return $"local volumes cannot be filled from {source.Kind} \"{source.Name}\"; use the class of a CSI "
                + "driver, or create the claim without dataSource for an empty volume";
        }

        if (claim.Spec.Selector is null) return null;
        return "claim.spec.selector is not supported for dynamic provisioning; remove it, or create a"
            + " PersistentVolume with these labels";
    }

    public static Quantity SizeOf(PersistentVolume volume) => Read(volume.Spec.Capacity);

    public static Quantity SizeOf(PersistentVolumeClaim claim) => Read(claim.Spec.Resources.Requests);

    private static Quantity Read(IReadOnlyDictionary<string, string>? amounts) =>
        amounts?.GetValueOrDefault("storage") is { } text && Quantity.TryParse(text, out var size)
            ? size
            : Quantity.Zero;
}
