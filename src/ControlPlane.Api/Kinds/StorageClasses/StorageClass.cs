using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.StorageClasses;

/// <summary>Describes how volumes are provisioned for the claims that use the class.</summary>
public sealed record StorageClass : IResource<StorageClass>
{
    /// <summary>The built-in provisioner, whose volumes are directories on a node.</summary>
    public const string Local = "controlplane.dev/local";

    /// <summary>The annotation that marks the default class.</summary>
    public const string DefaultAnnotation = "storageclass.kubernetes.io/is-default-class";

    /// <summary>The annotation with which older manifests name the class of a claim or a volume.</summary>
    internal const string LegacyAnnotation = "volume.beta.kubernetes.io/storage-class";

    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("storage.k8s.io", "v1", "storageclasses");

    public static JsonTypeInfo<StorageClass> TypeInfo =>
        field ??= KindJson.TypeInfo<StorageClass>(new StorageClassJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    /// <summary>The provisioner that creates the volumes.</summary>
    public string Provisioner { get; init => field = value ?? ""; } = "";

    /// <summary>The action on a volume when its claim is deleted: <c>Delete</c> or <c>Retain</c>.</summary>
    public string? ReclaimPolicy { get; init; }

    /// <summary><c>Immediate</c> or <c>WaitForFirstConsumer</c>.</summary>
    public string? VolumeBindingMode { get; init; }

    public bool? AllowVolumeExpansion { get; init; }
}

[JsonSerializable(typeof(StorageClass))]
internal sealed partial class StorageClassJson : JsonSerializerContext;
