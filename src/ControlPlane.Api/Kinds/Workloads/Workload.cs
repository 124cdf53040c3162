using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Workloads;

/// <summary>PodGroup templates for the controllers that create the groups.</summary>
public sealed record Workload : IResource<Workload>
{
    /// <summary>The maximum depth of a group tree, including the PodGroups. Matches Kubernetes.</summary>
    public const int LevelsMax = 4;

    public static ResourceDescriptor Resource { get; } =
        ResourceFacts.Of("scheduling.k8s.io", "v1beta1", "workloads");

    public static JsonTypeInfo<Workload> TypeInfo => field ??= KindJson.TypeInfo<Workload>(new WorkloadJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();
}

[JsonSerializable(typeof(Workload))]
internal sealed partial class WorkloadJson : JsonSerializerContext;
