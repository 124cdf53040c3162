using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using static ControlPlane.Api.Rules.TypeWarning;

namespace ControlPlane.Api.Kinds.PersistentVolumes;

/// <summary>Warns about the fields of volumes, claims, claim templates and StorageClasses that are ignored.</summary>
internal static class StorageWarnings
{
    private const string Volume = "core.v1.PersistentVolumeSpec", Claim = "core.v1.PersistentVolumeClaimSpec";
    private const string Class = "storage.v1.StorageClass", Policy = "persistentVolumeReclaimPolicy";
    private const string Driver = "storage.v1.CSIDriverSpec";
    internal const string NoCopy =
        "the built-in provisioner cannot copy data, so the claim stays pending; use a CSI driver's class, or remove it";
    private const string IsDirectory = "the volume is a directory on a file system that the node has already mounted";

    private static readonly string[] DriverFields =
    [
        "controllerExpandSecretRef", "controllerPublishSecretRef", "fsType", "nodeExpandSecretRef",
        "nodePublishSecretRef", "nodeStageSecretRef",
    ];

    public static readonly TypeWarning[] All =
    [
        .. WithoutDriver(Claim, IsLocalClaim),
        About(Claim, "dataSourceRef", NoCopy, IsLocalClaim),
        About(Claim, "dataSource", NoCopy, claim => IsLocalClaim(claim) && !claim.Has("dataSourceRef")),
        NoEffect("core.v1.VolumeResourceRequirements", "limits", "the size of a volume is its request"),

        .. WithoutDriver(Volume, volume => !HasDriver(volume)),
        new(Volume, WarnAboutSource),
        NoEffect(Volume, "mountOptions", IsDirectory, volume => !HasDriver(volume) && !volume.Has("nfs")),
        NoEffect(Volume, Policy, "Recycle is treated as Retain", volume => volume.Text(Policy) == "Recycle"),
        About(Volume, Policy, "Delete removes this PersistentVolume, but not its files; remove them on the node",
            volume => volume.Text(Policy) == "Delete" && volume.CountOf("hostPath", "local", "nfs") > 0
                && !IsProvisioned(volume)),
        About(Volume, Policy, "Delete does not remove a volume that is already released; delete the PersistentVolume",
            volume => volume.Text(Policy) == "Delete" && volume.Parent?.Text("status", "phase") == VolumePhase.Released
                && volume.Parent.Text("metadata", "deletionTimestamp") == "" && !IsProvisioned(volume)),
        NoEffect("core.v1.LocalVolumeSource", "fsType", IsDirectory),
        .. DriverFields.Select(name => NoEffect("core.v1.CSIPersistentVolumeSource", name, IsDirectory, IsLocalDriver)),
        NoEffect("core.v1.CSIPersistentVolumeSource", "readOnly", "set readOnly in the pod's volume",
            source => source.IsTrue("readOnly") && IsLocalDriver(source)),

        NoEffect(Driver, "seLinuxMount", "SELinux labels are not applied", driver => driver.IsTrue("seLinuxMount")),
        NoEffect(Driver, "nodeAllocatableUpdatePeriodSeconds", "the attach limit is read when the driver registers"),

        NoEffect(Class, "parameters", "the built-in provisioner has none", IsLocalClass),
        NoEffect(Class, "mountOptions", IsDirectory, IsLocalClass),
        NoEffect(Class, "allowedTopologies", "give the pod a nodeSelector instead", IsLocalClass),
        About(Class, "provisioner", "in-tree provisioners are not supported; install the CSI driver and name it here",
            one => one.Text("provisioner").Split('/') is ["kubernetes.io", not "no-provisioner"]),
        About(Class, "allowVolumeExpansion", "a claim may request more, but its volume is not expanded",
            one => one.IsTrue("allowVolumeExpansion") && one.Text("provisioner") == "kubernetes.io/no-provisioner"),
    ];

    private static TypeWarning[] WithoutDriver(string type, Func<ObjectCheck, bool> lacksDriver) =>
    [
        About(type, "volumeMode", "only CSI drivers provide block volumes; use Filesystem",
            spec => spec.Text("volumeMode") == "Block" && lacksDriver(spec)),
        NoEffect(type, "volumeAttributesClassName", "only CSI drivers apply it", spec => lacksDriver(spec)),
    ];

    // Admission warns about a data source for other classes of the built-in provisioner.
    private static bool IsLocalClaim(ObjectCheck claim) =>
        claim.Value.TextOrNull("storageClassName") is null or "local" && !claim.Has("volumeName")
        && claim.Parent?.Value.TextOrNull("metadata", "annotations", StorageClass.LegacyAnnotation) is null or "local";

    private static bool HasDriver(ObjectCheck volume) => volume.Text("csi", "driver") is not ("" or StorageClass.Local);

    private static bool IsProvisioned(ObjectCheck volume) =>
        volume.Parent?.Text("metadata", "annotations", "pv.kubernetes.io/provisioned-by")
            is not (null or "" or StorageClass.Local);

    private static bool IsLocalClass(ObjectCheck one) => one.Text("provisioner") == StorageClass.Local;

    private static bool IsLocalDriver(ObjectCheck source) => source.Text("driver") == StorageClass.Local;

    private static void WarnAboutSource(ObjectCheck spec, ICollection<string> warnings)
    {
        foreach (var source in PersistentVolumeRules.SourcesOf(spec.Value))
        {
            if (source is "hostPath" or "local" or "csi" or "nfs") continue;
            warnings.Add($"{spec.PathOf(source)}: this kind of volume is not supported here");
        }
    }
}
