using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.PersistentVolumes;

/// <summary>
/// A unit of storage: either a node directory that an agent manages, or one that an administrator provides.
/// </summary>
public sealed record PersistentVolume : IResource<PersistentVolume>
{
    /// <summary>The finalizer that blocks a volume's deletion while it is bound to a claim.</summary>
    public const string ProtectionFinalizer = "kubernetes.io/pv-protection";

    /// <summary>
    /// The finalizer that blocks a volume's deletion until the node's agent has removed its directory.
    /// </summary>
    public const string DirectoryFinalizer = "controlplane.dev/folder";

    /// <summary>The status reason of a volume whose directory has existed, so that its absence is a loss.</summary>
    public const string DirectoryCreated = "DirectoryCreated";

    /// <summary>The status reason of a volume whose directory the agent has removed.</summary>
    public const string DirectoryRemoved = "FolderRemoved";

    /// <summary>The status message of a volume whose agent has neither its directory nor a record of it.</summary>
    internal const string OnOtherHost = "another host has taken the name of its node, and has never had its directory";

    /// <summary>The CSI volume attribute that names the node with the volume's directory.</summary>
    public const string NodeAttribute = "node";
    public const string NodeField = "spec.csi.volumeAttributes.node";

    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("", "v1", "persistentvolumes");

    public static JsonTypeInfo<PersistentVolume> TypeInfo =>
        field ??= KindJson.TypeInfo<PersistentVolume>(new PersistentVolumeJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public VolumeSpec Spec { get; init => field = value ?? new(); } = new();

    public VolumeStatus Status { get; init => field = value ?? new(); } = new();

    /// <summary>The node whose agent manages the volume's directory, or null for any other volume.</summary>
    [JsonIgnore]
    public string? LocalNode => Spec.Csi is { Driver: StorageClass.Local } directory
        ? directory.VolumeAttributes?.GetValueOrDefault(NodeAttribute) : null;

    /// <summary>The source of a volume that a CSI driver provides, or null for any other volume.</summary>
    [JsonIgnore]
    public CsiVolumeSource? DriverSource => Spec.Csi is { Driver: not StorageClass.Local } source ? source : null;

    /// <summary>Whether several nodes may use the volume at once.</summary>
    [JsonIgnore]
    public bool IsMultiNode => Spec.AccessModes.Contains("ReadWriteMany") || Spec.AccessModes is ["ReadOnlyMany"];

    /// <summary>The storage class, or "" for none. The legacy annotation takes precedence over the spec.</summary>
    internal string ClassName =>
        Metadata.Annotations?.GetValueOrDefault(StorageClass.LegacyAnnotation) ?? Spec.StorageClassName ?? "";

    /// <summary>Whether its host is lost, even if another one has taken the node's name.</summary>
    internal bool IsHostLost => Status.Message == OnOtherHost
        || Metadata.Annotations?.GetValueOrDefault(LocalVolumeAnnotations.NodeLost) == "true";

    /// <summary>Whether its agent erases its directory at once when it is deleted.</summary>
    internal bool IsDisposable => Metadata.Annotations?.GetValueOrDefault(LocalVolumeAnnotations.Disposable) == "true";

    /// <summary>Returns whether <c>claimRef</c> names another claim. Without a UID, only the name counts.</summary>
    public bool IsReservedForOtherThan(ObjectMeta claim) => Spec.ClaimRef is { } owner
        && (owner.Name != claim.Name || owner.Namespace != claim.Namespace
            || (owner.Uid is { Length: > 0 } uid && uid != claim.Uid));
}

public sealed record VolumeSpec
{
    public ImmutableArray<string> AccessModes { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The size, under the key <c>storage</c>.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Capacity { get; init; }

    /// <summary>
    /// The bound claim or, if the reference has no UID, the claim that the volume is reserved for. Null if the volume
    /// is available.
    /// </summary>
    public ObjectReference? ClaimRef { get; init; }

    /// <summary>A CSI driver's volume, or an agent-managed directory.</summary>
    public CsiVolumeSource? Csi { get; init; }

    public HostPathSource? HostPath { get; init; }

    /// <summary>Like <see cref="HostPath"/>, but restricted to the nodes in <see cref="NodeAffinity"/>.</summary>
    public LocalVolumeSource? Local { get; init; }

    public NfsSource? Nfs { get; init; }

    public ImmutableArray<string> MountOptions { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The nodes that can mount the volume, or null for all nodes.</summary>
    public VolumeNodeAffinity? NodeAffinity { get; init; }

    /// <summary><c>Retain</c> (the default) or <c>Delete</c>.</summary>
    public string? PersistentVolumeReclaimPolicy { get; init; }

    public string? StorageClassName { get; init; }

    public string? VolumeMode { get; init; }

    [JsonInclude]
    internal string? VolumeAttributesClassName { get; init; }
}

/// <summary>A CSI volume source.</summary>
/// <param name="VolumeHandle">The driver's ID, or the directory's name under the agent's volume directory.</param>
public sealed record CsiVolumeSource(
    string Driver = "", string VolumeHandle = "", IReadOnlyDictionary<string, string>? VolumeAttributes = null)
{
    public string? FsType { get; init; }

    public bool? ReadOnly { get; init; }

    public ObjectReference? NodeStageSecretRef { get; init; }

    public ObjectReference? NodePublishSecretRef { get; init; }

    public ObjectReference? NodeExpandSecretRef { get; init; }
}

public sealed record LocalVolumeSource(string Path = "");

public sealed record VolumeNodeAffinity(NodeSelector? Required = null);

public sealed record VolumeStatus
{
    /// <summary>
    /// <c>Pending</c>, <c>Available</c>, <c>Bound</c>, or <c>Released</c> after its claim is deleted.
    /// </summary>
    public string? Phase { get; init; }

    public string? Reason { get; init; }

    [JsonInclude]
    internal string? Message { get; init; }
}

[JsonSerializable(typeof(PersistentVolume))]
internal sealed partial class PersistentVolumeJson : JsonSerializerContext;
