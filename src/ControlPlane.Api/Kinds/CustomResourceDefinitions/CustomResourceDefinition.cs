using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.CustomResourceDefinitions;

/// <summary>Defines a custom kind.</summary>
public sealed record CustomResourceDefinition : IResource<CustomResourceDefinition>
{
    /// <summary>The finalizer that blocks a definition's deletion until its objects are deleted.</summary>
    public const string CleanupFinalizer = "customresourcecleanup.apiextensions.k8s.io";

    public static ResourceDescriptor Resource { get; } =
        ResourceFacts.Of("apiextensions.k8s.io", "v1", "customresourcedefinitions");

    public static JsonTypeInfo<CustomResourceDefinition> TypeInfo =>
        field ??= KindJson.TypeInfo<CustomResourceDefinition>(new CustomResourceDefinitionJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public CustomResourceDefinitionSpec Spec { get; init => field = value ?? new(); } = new();

    public CustomResourceDefinitionStatus Status { get; init => field = value ?? new(); } = new();

    /// <summary>Whether the kind is served.</summary>
    [JsonIgnore]
    public bool IsEstablished => Status.Conditions.IsTrue("Established");
}

public sealed record CustomResourceDefinitionSpec
{
    public string Group { get; init => field = value ?? ""; } = "";
}

public sealed record CustomResourceDefinitionStatus
{
    public ImmutableArray<Condition> Conditions { get; init => field = value.IsDefault ? [] : value; } = [];
}

[JsonSerializable(typeof(CustomResourceDefinition))]
internal sealed partial class CustomResourceDefinitionJson : JsonSerializerContext;
