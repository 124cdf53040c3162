using System.Security.Cryptography;
using System.Text;
using ControlPlane.Agent.Plugins;
using ControlPlane.Api.Kinds.Csi;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Volumes.External;

/// <summary>One pod's use of a CSI or NFS volume, with the kubelet's names and paths for it. Pure.</summary>
/// <param name="Persistent">Null for an inline volume.</param>
internal sealed record MountRequest(Pod Pod, Volume Volume, PersistentVolume? Persistent)
{
    /// <summary>
    /// Null unless a CSI driver provides the volume. An inline volume has no handle, so it gets the one that the
    /// kubelet would derive.
    /// </summary>
    public CsiVolumeSource? Csi => Volume.Csi is not { } inline ? Persistent?.DriverSource
        : new(inline.Driver, $"csi-{Sha256(Pod.Metadata.Uid + Volume.Name)}", inline.VolumeAttributes)
        {
            FsType = inline.FsType,
            ReadOnly = inline.ReadOnly,
            NodePublishSecretRef = inline.NodePublishSecretRef,
        };

    public NfsSource? Nfs => Volume.Nfs ?? Persistent?.Spec.Nfs;

    public string Name => Persistent?.Metadata.Name ?? Volume.Name;

    /// <summary>Identifies the volume on this node. Pods share a CSI volume, but not an NFS mount.</summary>
    public string Key => Csi is { } csi ? CsiKinds.UniqueName(csi) : $"nfs/{Pod.Metadata.Uid}/{DirectoryName}";

    public bool IsBlock => Persistent?.Spec.VolumeMode == "Block";

    /// <summary>A pod may list a claim twice, and gets one mount for both.</summary>
    public bool IsReadOnly => Csi?.ReadOnly == true || Nfs?.ReadOnly == true
        || (Volume.PersistentVolumeClaim is { } claim && Pod.Spec.Volumes.Select(one => one.PersistentVolumeClaim)
            .All(other => other?.ClaimName != claim.ClaimName || other.ReadOnly == true));

    /// <summary>The first of the modes, as in the kubelet, because a CSI call takes only one.</summary>
    public string AccessMode => Persistent?.Spec.AccessModes.FirstOrDefault() ?? "ReadWriteOnce";

    public IEnumerable<string> MountOptions => Persistent?.Spec.MountOptions ?? [];

    // A PersistentVolume can have the name of one of the pod's inline volumes.
    private string DirectoryName => Persistent is not null
        && Pod.Spec.Volumes.Any(one => one.Name == Name && one is not { Csi: null, Nfs: null }) ? $"{Name}~pv" : Name;

    public static string Sha256(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)));

    /// <summary>
    /// Returns where the volume is published for the pod. That is outside the pod's directory, whose recursive deletion
    /// must never reach a volume's files (ADR 142).
    /// </summary>
    public string TargetIn(KubeletDirectory kubelet)
    {
        var uid = Pod.Metadata.Uid;
        if (Csi is null) return $"{kubelet.Pods}/{uid}/volumes/kubernetes.io~nfs/{DirectoryName}";
        if (IsBlock) return $"{kubelet.CsiMounts}/volumeDevices/publish/{Name}/{uid}";
        return $"{kubelet.Pods}/{uid}/volumes/kubernetes.io~csi/{DirectoryName}/mount";
    }

    public string StagingPathIn(KubeletDirectory kubelet) => IsBlock
        ? $"{kubelet.CsiMounts}/volumeDevices/staging/{Name}"
        : $"{kubelet.CsiMounts}/{Csi!.Driver}/{Sha256(Csi.VolumeHandle)}/globalmount";
}
