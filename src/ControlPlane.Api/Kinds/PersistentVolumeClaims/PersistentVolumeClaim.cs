using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.PersistentVolumeClaims;

/// <summary>
/// A request for storage that outlives pods. It stays bound to one PersistentVolume for its lifetime.
/// </summary>
public sealed record PersistentVolumeClaim : IResource<PersistentVolumeClaim>
{
    /// <summary>The finalizer that blocks a claim's deletion while a pod uses it.</summary>
    public const string ProtectionFinalizer = "kubernetes.io/pvc-protection";

    /// <summary>
    /// The annotation that names the node of the claim's first pod. It is set in the same revision as that pod's
    /// binding, so that a second pod cannot select a different node.
    /// </summary>
    public const string SelectedNodeAnnotation = "volume.kubernetes.io/selected-node";

    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("", "v1", "persistentvolumeclaims");

    public static JsonTypeInfo<PersistentVolumeClaim> TypeInfo =>
        field ??= KindJson.TypeInfo<PersistentVolumeClaim>(new PersistentVolumeClaimJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public ClaimSpec Spec { get; init => field = value ?? new(); } = new();

    public ClaimStatus Status { get; init => field = value ?? new(); } = new();

    /// <summary>The node of the claim's first pod, or null if no pod has been scheduled yet.</summary>
    [JsonIgnore]
    public string? SelectedNode => Metadata.Annotations?.GetValueOrDefault(SelectedNodeAnnotation);

    /// <summary>The storage class, or "" for none. The legacy annotation takes precedence over the spec.</summary>
    internal string ClassName =>
        Metadata.Annotations?.GetValueOrDefault(StorageClass.LegacyAnnotation) ?? Spec.StorageClassName ?? "";
}

public sealed record ClaimSpec
{
    /// <summary>
    /// Any of <c>ReadWriteOnce</c>, <c>ReadOnlyMany</c>, <c>ReadWriteMany</c> and <c>ReadWriteOncePod</c>.
    /// </summary>
    public ImmutableArray<string> AccessModes { get; init => field = value.IsDefault ? [] : value; } = [];

    public ClaimResources Resources { get; init => field = value ?? new(); } = new();

    /// <summary>The labels that the volume must have, or null for any volume.</summary>
    public LabelSelectorSpec? Selector { get; init; }

    /// <summary>
    /// The storage class. "" matches only volumes without a class. Null if there was no default class when the claim
    /// was created.
    /// </summary>
    public string? StorageClassName { get; init; }

    /// <summary><c>Filesystem</c> or <c>Block</c>.</summary>
    public string? VolumeMode { get; init; }

    /// <summary>The name of the bound or requested volume.</summary>
    public string? VolumeName { get; init; }

    [JsonInclude]
    internal string? VolumeAttributesClassName { get; init; }

    /// <summary>The object whose data a new volume must have. The server also sets it from <c>dataSource</c>.</summary>
    [JsonInclude]
    internal ClaimDataSource? DataSourceRef { get; init; }
}

internal sealed record ClaimDataSource(string? ApiGroup, string? Kind, string? Name, string? Namespace);

public sealed record ClaimResources
{
    /// <summary>The requested size, under the key <c>storage</c>.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Requests { get; init; }
}

public sealed record ClaimStatus
{
    /// <summary><c>Pending</c>, <c>Bound</c>, or <c>Lost</c> if the volume no longer exists.</summary>
    public string? Phase { get; init; }

    public ImmutableArray<string> AccessModes { get; init => field = value.IsDefault ? [] : value; } = [];

    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Capacity { get; init; }

    [JsonInclude]
    internal string? CurrentVolumeAttributesClassName { get; init; }
}

[JsonSerializable(typeof(PersistentVolumeClaim))]
internal sealed partial class PersistentVolumeClaimJson : JsonSerializerContext;
