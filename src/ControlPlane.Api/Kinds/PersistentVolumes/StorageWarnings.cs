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
    private const string NoCopy = "new volumes are empty; copy the data in a Job";
    private const string IsDirectory = "the volume is a directory on a file system that the node has already mounted";

    private static readonly string[] DriverFields =
    [
        "controllerExpandSecretRef", "controllerPublishSecretRef", "fsType", "nodeExpandSecretRef",
        "nodePublishSecretRef", "nodeStageSecretRef",
    ];

    public static readonly TypeWarning[] All =
    [
        .. OfClaimOrVolume(Claim),
        NoEffect(Claim, "dataSourceRef", NoCopy),
        NoEffect(Claim, "dataSource", NoCopy, claim => !claim.Has("dataSourceRef")),
        NoEffect("core.v1.VolumeResourceRequirements", "limits", "the size of a volume is not enforced"),

        .. OfClaimOrVolume(Volume),
        new(Volume, WarnAboutSource),
        NoEffect(Volume, "mountOptions", IsDirectory),
        NoEffect(Volume, Policy, "Recycle is treated as Retain", volume => volume.Text(Policy) == "Recycle"),
        About(Volume, Policy, "Delete removes this PersistentVolume, but not its files; remove them on the node",
            volume => volume.Text(Policy) == "Delete" && volume.CountOf("hostPath", "local") > 0),
        About(Volume, Policy, "Delete does not remove a volume that is already released; delete the PersistentVolume",
            volume => volume.Text(Policy) == "Delete" && volume.Parent?.Text("status", "phase") == "Released"
                && volume.Parent.Text("metadata", "deletionTimestamp") == ""),
        NoEffect("core.v1.LocalVolumeSource", "fsType", IsDirectory),
        .. DriverFields.Select(name => NoEffect("core.v1.CSIPersistentVolumeSource", name, IsDirectory, IsLocalDriver)),
        NoEffect("core.v1.CSIPersistentVolumeSource", "readOnly", "set readOnly in the pod's volume",
            source => source.IsTrue("readOnly") && IsLocalDriver(source)),

        new(Class, WarnAboutProvisioner),
        NoEffect(Class, "parameters", "the built-in provisioner has none", IsLocalClass),
        NoEffect(Class, "mountOptions", IsDirectory, IsLocalClass),
        NoEffect(Class, "allowedTopologies", "give the pod a nodeSelector instead", IsLocalClass),
        NoEffect(Class, "volumeBindingMode",
            "a claim binds to an existing volume at once; choose the volume with the claim's volumeName or selector",
            one => one.Text("volumeBindingMode") == "WaitForFirstConsumer" && !IsLocalClass(one)),
        About(Class, "allowVolumeExpansion", "a claim may request more, but its volume is not expanded",
            one => one.IsTrue("allowVolumeExpansion") && !IsLocalClass(one)),
    ];

    private static TypeWarning[] OfClaimOrVolume(string type) =>
    [
        About(type, "accessModes", "ReadWriteOncePod is not enforced, and not provisioned; use ReadWriteOnce",
            spec => spec.Value.Texts("accessModes").Contains("ReadWriteOncePod")),
        About(type, "volumeMode", "there are no block volumes; use Filesystem",
            spec => spec.Text("volumeMode") == "Block"),
        NoEffect(type, "volumeAttributesClassName", "agents do not call CSI drivers"),
    ];

    private static bool IsLocalClass(ObjectCheck one) => one.Text("provisioner") == StorageClass.Local;

    private static bool IsLocalDriver(ObjectCheck source) => source.Text("driver") == StorageClass.Local;

    private static void WarnAboutSource(ObjectCheck spec, ICollection<string> warnings)
    {
        foreach (var source in PersistentVolumeRules.SourcesOf(spec.Value))
        {
            if (source is "hostPath" or "local" || (source == "csi" && IsLocalDriver(spec.ChildOrEmpty(source))))
            {
                continue;
            }

            warnings.Add($"{spec.PathOf(source)}: this kind of volume is not supported here");
        }
    }

    private static void WarnAboutProvisioner(ObjectCheck storageClass, ICollection<string> warnings)
    {
        var provisioner = storageClass.Text("provisioner");
        if (provisioner is StorageClass.Local or "kubernetes.io/no-provisioner") return;
        warnings.Add($"provisioner: the only built-in provisioner is {StorageClass.Local}; claims of this class"
            + $" wait until {provisioner} or an administrator creates a PersistentVolume");
    }
}
