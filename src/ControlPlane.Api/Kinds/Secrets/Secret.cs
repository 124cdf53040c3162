using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Secrets;

/// <summary>Sensitive data as key-value pairs of bytes.</summary>
public sealed record Secret : IResource<Secret>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("", "v1", "secrets");

    public static JsonTypeInfo<Secret> TypeInfo => field ??= KindJson.TypeInfo<Secret>(new SecretJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    /// <summary>The decoded values, which are base64 in JSON.</summary>
    public IReadOnlyDictionary<string, byte[]>? Data { get; init; }

    /// <summary>The type, such as <c>Opaque</c>.</summary>
    public string? Type { get; init; }

    public bool? Immutable { get; init; }
}

[JsonSerializable(typeof(Secret))]
internal sealed partial class SecretJson : JsonSerializerContext;
