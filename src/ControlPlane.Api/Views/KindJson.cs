using System.Collections;
using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Views;

/// <summary>
/// The JSON settings for typed views: camelCase names, no nulls or empty collections, and RFC 3339 times with second
/// precision.
/// </summary>
/// <remarks>
/// Source-generated code sets every init property, using the type's default if the JSON omits it. A non-nullable
/// property therefore needs both an initializer and an init accessor that replaces null.
/// </remarks>
public static class KindJson
{
    private static readonly SortedMapConverter SharedMaps = new();
    private static readonly SharedPartConverter<ImmutableArray<OwnerReference>?> SharedOwners = new();

    // The options shared by the source-generated contexts of all kinds.
    private static readonly JsonSerializerOptions Shared = new()
    {
        PropertyNamingPolicy = JsonNamingPolicy.CamelCase,
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
        NumberHandling = JsonNumberHandling.AllowReadingFromString,
        Converters = { new TimeConverter(), new InternedStringConverter() },
    };

    /// <summary>The serialization metadata for owner references.</summary>
    public static JsonTypeInfo<OwnerReference> OwnerReference { get; } = TypeInfo<OwnerReference>(new PartsJson());

    /// <summary>The serialization metadata for the <c>metadata</c> of any kind.</summary>
    public static JsonTypeInfo<ObjectMeta> Metadata => field ??= TypeInfo<ObjectMeta>(new PartsJson());

    /// <summary>Creates the serialization metadata for a view or part of one.</summary>
    /// <param name="resolver">
    /// The kind's source-generated context, or a reflection-based resolver for plug-in records.
    /// </param>
    /// <param name="converters">Additional converters for this view.</param>
    internal static JsonTypeInfo<T> TypeInfo<T>(
        IJsonTypeInfoResolver resolver, params ReadOnlySpan<JsonConverter> converters)
    {
        var options = new JsonSerializerOptions(Shared)
        {
            TypeInfoResolver = resolver.WithAddedModifier(OmitEmptyValues).WithAddedModifier(ShareMetadata)
                .WithAddedModifier(AllowMissingLists),
        };
        foreach (var converter in converters) options.Converters.Add(converter);
        options.MakeReadOnly();
        return (JsonTypeInfo<T>)options.GetTypeInfo(typeof(T));
    }

    /// <summary>
    /// Serializes a view to a document for a create request, with <c>apiVersion</c> and <c>kind</c> first.
    /// </summary>
    public static JsonObject ToDocument<T>(T view) where T : class, IResource<T> => view.ToManifest().Document;

    // Sibling objects have the same labels and owners.
    private static void ShareMetadata(JsonTypeInfo type)
    {
        if (type.Type != typeof(ObjectMeta)) return;
        foreach (var property in type.Properties)
        {
            if (property.Name is "labels" or "annotations") property.CustomConverter = SharedMaps;
            else if (property.Name == "ownerReferences") property.CustomConverter = SharedOwners;
        }
    }

    // Kubernetes omits empty lists, empty maps and zero times. Views use them in place of null for convenience.
    private static void OmitEmptyValues(JsonTypeInfo type)
    {
        if (type.Kind != JsonTypeInfoKind.Object) return;
        foreach (var property in type.Properties)
        {
            var propertyType = property.PropertyType;
            if (propertyType != typeof(string) && typeof(IEnumerable).IsAssignableFrom(propertyType))
            {
                property.ShouldSerialize = (_, value) => value is IEnumerable items && HasAny(items);
            }
            else if (propertyType == typeof(DateTimeOffset))
            {
                property.ShouldSerialize = (_, value) => value is DateTimeOffset time && time != default;
            }

            // A new object has no UID or generation yet, and no name if it uses generateName.
            else if (type.Type == typeof(ObjectMeta) && propertyType == typeof(string))
            {
                property.ShouldSerialize = (_, value) => value is string { Length: > 0 };
            }
            else if (type.Type == typeof(ObjectMeta) && propertyType == typeof(long))
            {
                property.ShouldSerialize = (_, value) => value is not 0L;
            }
        }
    }

    // An ImmutableArray is a value type: the serializer rejects null for it, and its default value throws when read.
    private static void AllowMissingLists(JsonTypeInfo type)
    {
        foreach (var property in type.Properties)
        {
            var list = property.PropertyType;
            if (!list.IsGenericType || list.GetGenericTypeDefinition() != typeof(ImmutableArray<>)) continue;
            var (converter, unset, empty) = ListSupport.For(list.GenericTypeArguments[0]);
            property.CustomConverter ??= converter;
            property.ShouldSerialize = (_, value) => !unset.Equals(value) && HasAny((IEnumerable)value!);

            // Built-in views replace the default value in their init accessors, but plug-in records may not.
            if (type.Type.Assembly == typeof(KindJson).Assembly) continue;
            if (property is not { Get: { } read, Set: { } write }) continue;
            type.OnDeserialized += view =>
            {
                if (unset.Equals(read(view))) write(view, empty);
            };
        }
    }

    private static bool HasAny(IEnumerable items)
    {
        foreach (var _ in items) return true;
        return false;
    }
}

[JsonSerializable(typeof(ObjectMeta))]
[JsonSerializable(typeof(OwnerReference))]
[JsonSerializable(typeof(LabelSelectorSpec))]
internal sealed partial class PartsJson : JsonSerializerContext;
