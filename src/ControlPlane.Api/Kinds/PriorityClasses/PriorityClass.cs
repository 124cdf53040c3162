using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.PriorityClasses;

/// <summary>A named pod priority.</summary>
public sealed record PriorityClass : IResource<PriorityClass>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("scheduling.k8s.io", "v1", "priorityclasses");

    public static JsonTypeInfo<PriorityClass> TypeInfo =>
        field ??= KindJson.TypeInfo<PriorityClass>(new PriorityClassJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    /// <summary>The priority. Higher values are scheduled first.</summary>
    public int Value { get; init; }

    /// <summary>Whether this class applies to pods that do not specify one.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool GlobalDefault { get; init; }

    public string? Description { get; init; }

    /// <summary><c>PreemptLowerPriority</c> or <c>Never</c>.</summary>
    public string? PreemptionPolicy { get; init; }
}

[JsonSerializable(typeof(PriorityClass))]
internal sealed partial class PriorityClassJson : JsonSerializerContext;
