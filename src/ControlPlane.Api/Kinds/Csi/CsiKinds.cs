using System.ComponentModel;
using System.Security.Cryptography;
using System.Text;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Kinds.Csi;

/// <summary>The kinds of the Container Storage Interface, and the names and rules that their users share.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class CsiKinds
{
    public static ResourceDescriptor Drivers { get; } = Of("csidrivers");

    public static ResourceDescriptor Nodes { get; } = Of("csinodes");

    public static ResourceDescriptor Attachments { get; } = Of("volumeattachments");

    public static ResourceDescriptor Capacities { get; } = Of("csistoragecapacities");

    internal static ResourceDescriptor AttributesClasses { get; } = Of("volumeattributesclasses");

    /// <summary>Returns a volume's name in a node's <c>status.volumesInUse</c>.</summary>
    public static string UniqueName(CsiVolumeSource volume) =>
        $"kubernetes.io/csi/{volume.Driver}^{volume.VolumeHandle}";

    /// <summary>Returns the name of the VolumeAttachment of a volume and a node.</summary>
    public static string AttachmentName(CsiVolumeSource volume, string node) => "csi-"
        + Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(volume.VolumeHandle + volume.Driver + node)));

    /// <summary>Returns whether a node may be using a volume, which must then stay attached to it.</summary>
    public static bool IsHeldBy(CsiVolumeSource volume, Node node) =>
        !node.IsOutOfService && node.Status.VolumesInUse.Contains(UniqueName(volume));

    private static ResourceDescriptor Of(string plural) => ResourceFacts.Of("storage.k8s.io", "v1", plural);
}
