using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.ImageTags;

/// <summary>An image in the cluster's registry. A push creates it, and deleting it deletes the image.</summary>
/// <remarks>It protects the image's blobs from GC (ADR 104).</remarks>
[OwnKind("imagetags", IsReadOnly = true, Columns = ["Repository", "Tag", "Size", "Updated", "Digest:wide"])]
public sealed record ImageTag : IResource<ImageTag>
{
    /// <summary>The registry's host in image names. It is never resolved: clients connect to a server.</summary>
    public const string RegistryHost = "controlplane.internal";

    /// <summary>Marks an untagged image whose digest an object referred to at the last GC.</summary>
    internal const string InUseAnnotation = "controlplane.dev/in-use";

    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("controlplane.dev", "v1", "imagetags");

    public static JsonTypeInfo<ImageTag> TypeInfo => field ??= KindJson.TypeInfo<ImageTag>(new ImageTagJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public ImageTagSpec Spec { get; init => field = value ?? new(); } = new();
}

/// <summary>The image's name and content.</summary>
public sealed record ImageTagSpec
{
    /// <summary>The repository, without the namespace.</summary>
    public string Repository { get; init => field = value ?? ""; } = "";

    /// <summary>
    /// Absent if the image was pushed by digest or its tag has moved. It is then deleted once no object in the
    /// namespace refers to its digest.
    /// </summary>
    public string? Tag { get; init; }

    /// <summary>The digest of the manifest or index.</summary>
    public string Digest { get; init => field = value ?? ""; } = "";

    /// <summary>The digests of all of the image's manifests, configurations and layers.</summary>
    public ImmutableArray<string> Blobs { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The total size of the blobs, some of which other images may share.</summary>
    public long SizeBytes { get; init; }

    /// <summary>When the image was pushed or lost its tag.</summary>
    public DateTimeOffset? UpdateTime { get; init; }
}

[JsonSerializable(typeof(ImageTag))]
internal sealed partial class ImageTagJson : JsonSerializerContext;
