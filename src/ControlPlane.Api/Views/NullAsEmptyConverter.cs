using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace ControlPlane.Api.Views;

/// <summary>
/// Reads <c>null</c> as an empty list. Go writes a nil slice as <c>null</c>, which the serializer rejects for a value
/// type.
/// </summary>
/// <remarks>Apply it to properties only. Registered for the type, it would recurse infinitely.</remarks>
internal sealed class NullAsEmptyConverter<T> : JsonConverter<ImmutableArray<T>>
{
    public override ImmutableArray<T> Read(
        ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        reader.TokenType == JsonTokenType.Null ? [] : Inner(options).Read(ref reader, typeToConvert, options);

    public override void Write(Utf8JsonWriter writer, ImmutableArray<T> value, JsonSerializerOptions options) =>
        Inner(options).Write(writer, value.IsDefault ? [] : value, options);

    private static JsonConverter<ImmutableArray<T>> Inner(JsonSerializerOptions options) =>
        (JsonConverter<ImmutableArray<T>>)options.GetTypeInfo(typeof(ImmutableArray<T>)).Converter;
}
