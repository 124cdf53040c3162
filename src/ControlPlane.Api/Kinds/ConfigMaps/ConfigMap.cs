using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.ConfigMaps;

/// <summary>Configuration data as key-value pairs of strings or bytes.</summary>
public sealed record ConfigMap : IResource<ConfigMap>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("", "v1", "configmaps");

    public static JsonTypeInfo<ConfigMap> TypeInfo => field ??= KindJson.TypeInfo<ConfigMap>(new ConfigMapJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public IReadOnlyDictionary<string, string>? Data { get; init; }

    public IReadOnlyDictionary<string, byte[]>? BinaryData { get; init; }

    public bool? Immutable { get; init; }
}

[JsonSerializable(typeof(ConfigMap))]
internal sealed partial class ConfigMapJson : JsonSerializerContext;
