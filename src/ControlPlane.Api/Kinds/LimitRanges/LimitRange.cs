using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.LimitRanges;

/// <summary>Resource defaults and limits for each new pod in a namespace.</summary>
public sealed record LimitRange : IResource<LimitRange>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("", "v1", "limitranges");

    public static JsonTypeInfo<LimitRange> TypeInfo => field ??= KindJson.TypeInfo<LimitRange>(new LimitRangeJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public LimitRangeSpec Spec { get; init => field = value ?? new(); } = new();
}

public sealed record LimitRangeSpec
{
    public ImmutableArray<LimitRangeItem> Limits { get; init => field = value.IsDefault ? [] : value; } = [];
}

/// <summary>The constraints for one type of object. Each map holds quantities by resource name.</summary>
public sealed record LimitRangeItem
{
    /// <summary><c>Container</c> or <c>Pod</c>.</summary>
    public string Type { get; init => field = value ?? ""; } = "";

    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Max { get; init; }

    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Min { get; init; }

    /// <summary>The limits for containers that set none.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Default { get; init; }

    /// <summary>The requests for containers that set none.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? DefaultRequest { get; init; }

    /// <summary>The maximum ratio of limit to request.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? MaxLimitRequestRatio { get; init; }
}

[JsonSerializable(typeof(LimitRange))]
internal sealed partial class LimitRangeJson : JsonSerializerContext;
