using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.VolumeCopies;

/// <summary>A request to stop the pods of a local claim, and move its data to another node.</summary>
[OwnKind("volumemoves", Columns = ["Claim", "Status", "Copied", "Age", "Message"])]
internal sealed record VolumeMove : IResource<VolumeMove>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("controlplane.dev", "v1", "volumemoves");

    public static JsonTypeInfo<VolumeMove> TypeInfo => field ??= KindJson.TypeInfo<VolumeMove>(new VolumeCopyJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public VolumeMoveSpec Spec { get; init => field = value ?? new(); } = new();

    public VolumeCopyStatus Status { get; init => field = value ?? new(); } = new();
}

/// <summary>What to copy. Immutable.</summary>
internal sealed record VolumeMoveSpec
{
    /// <summary>The name of the claim to move.</summary>
    public string Claim { get; init => field = value ?? ""; } = "";

    /// <summary>The destination. Defaults to a schedulable node that fits the nodeSelector of the pods.</summary>
    public string? Node { get; init; }
}
