using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.ResourceQuotas;

/// <summary>Limits the total resource usage of a namespace.</summary>
public sealed record ResourceQuota : IResource<ResourceQuota>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("", "v1", "resourcequotas");

    public static JsonTypeInfo<ResourceQuota> TypeInfo =>
        field ??= KindJson.TypeInfo<ResourceQuota>(new ResourceQuotaJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public ResourceQuotaSpec Spec { get; init => field = value ?? new(); } = new();

    public ResourceQuotaStatus Status { get; init => field = value ?? new(); } = new();
}

public sealed record ResourceQuotaSpec
{
    /// <summary>The limits by name, such as <c>pods</c>, <c>requests.cpu</c> or <c>count/jobs.batch</c>.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Hard { get; init; }

    /// <summary>The scopes, all of which a pod must match to be counted.</summary>
    public ImmutableArray<string> Scopes { get; init => field = value.IsDefault ? [] : value; } = [];

    public QuotaScopeSelector? ScopeSelector { get; init; }
}

public sealed record QuotaScopeSelector
{
    public ImmutableArray<QuotaScopeRequirement> MatchExpressions
    {
        get;
        init => field = value.IsDefault ? [] : value;
    } = [];
}

/// <summary>A scope selector requirement.</summary>
/// <param name="Operator"><c>In</c>, <c>NotIn</c>, <c>Exists</c> or <c>DoesNotExist</c>.</param>
public sealed record QuotaScopeRequirement(
    string ScopeName = "", string Operator = "", ImmutableArray<string> Values = default)
{
    public ImmutableArray<string> Values { get => field.IsDefault ? [] : field; init; } = Values;
}

public sealed record ResourceQuotaStatus
{
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Hard { get; init; }

    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Used { get; init; }
}

[JsonSerializable(typeof(ResourceQuota))]
internal sealed partial class ResourceQuotaJson : JsonSerializerContext;
