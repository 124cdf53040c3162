using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.PodGroups;

/// <summary>A group of pod groups that are scheduled all-or-nothing.</summary>
public sealed record CompositePodGroup : IResource<CompositePodGroup>
{
    public static ResourceDescriptor Resource { get; } =
        ResourceFacts.Of("scheduling.k8s.io", "v1beta1", "compositepodgroups");

    public static JsonTypeInfo<CompositePodGroup> TypeInfo =>
        field ??= KindJson.TypeInfo<CompositePodGroup>(new PodGroupJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public PodGroupSpec Spec { get; init => field = value ?? new(); } = new();

    public PodGroupStatus Status { get; init => field = value ?? new(); } = new();
}
