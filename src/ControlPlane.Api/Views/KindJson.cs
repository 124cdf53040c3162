using System.Collections;
using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Views;

/// <summary>Reads and writes typed views: camelCase, no nulls, no empty lists and maps, times in RFC 3339 with whole
/// seconds.</summary>
/// <remarks>Source generation sets every init property, with the type's default where JSON says nothing: what must
/// never be null has an initialiser
/// <b>and</b> an init accessor that replaces null.</remarks>
public static class KindJson
{
    private static readonly SharedPartConverter<ImmutableDictionary<string, string>> SharedMaps = new();
    private static readonly SharedPartConverter<ImmutableArray<OwnerReference>?> SharedOwners = new();

    // What source generation would bake into one context, set for the contexts of all kinds.
    private static readonly JsonSerializerOptions Shared = new()
    {
        PropertyNamingPolicy = JsonNamingPolicy.CamelCase,
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
        NumberHandling = JsonNumberHandling.AllowReadingFromString,
        Converters = { new TimeConverter(), new SharedTextConverter() },
    };

    /// <summary>Reads and writes the owners of an object.</summary>
    public static JsonTypeInfo<OwnerReference> OwnerReference { get; } = TypeInfo<OwnerReference>(new PartsJson());

    /// <summary>Reads the metadata of an object of any kind.</summary>
    public static JsonTypeInfo<ObjectMeta> Metadata => field ??= TypeInfo<ObjectMeta>(new PartsJson());

    /// <summary>The (de)serialisation of a view, or of a part of one.</summary>
    /// <param name="resolver">The source-generated context in which the type is declared: each kind has its own.
    /// Records of plug-ins are read by reflection.</param>
    /// <param name="converters">For types that only this view has.</param>
    internal static JsonTypeInfo<T> TypeInfo<T>(
        IJsonTypeInfoResolver resolver, params ReadOnlySpan<JsonConverter> converters)
    {
        var options = new JsonSerializerOptions(Shared)
        {
            TypeInfoResolver = resolver.WithAddedModifier(LeaveOutWhatIsEmpty).WithAddedModifier(ShareMetadata)
                .WithAddedModifier(AllowMissingLists),
        };
        foreach (var converter in converters) options.Converters.Add(converter);
        options.MakeReadOnly();
        return (JsonTypeInfo<T>)options.GetTypeInfo(typeof(T));
    }

    /// <summary>A document a client may create from a view: <c>apiVersion</c> and <c>kind</c> first.</summary>
    public static JsonObject ToDocument<T>(T view) where T : class, IResource<T> => view.ToManifest().Document;

    // Siblings have the same labels and owners.
    private static void ShareMetadata(JsonTypeInfo type)
    {
        if (type.Type != typeof(ObjectMeta)) return;
        foreach (var property in type.Properties)
        {
            if (property.Name is "labels" or "annotations") property.CustomConverter = SharedMaps;
            else if (property.Name == "ownerReferences") property.CustomConverter = SharedOwners;
        }
    }

    // Kubernetes writes neither empty lists nor empty maps nor zero times; views hold them so that readers need not
    // test for null.
    private static void LeaveOutWhatIsEmpty(JsonTypeInfo type)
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

            // A new object has neither name (when it is to be generated) nor uid nor generation yet.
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
            property.CustomConverter ??= (JsonConverter)Activator.CreateInstance(
                typeof(NullAsEmptyConverter<>).MakeGenericType(list.GenericTypeArguments))!;
            var unset = Activator.CreateInstance(list)!;
            property.ShouldSerialize = (_, value) => !unset.Equals(value) && HasAny((IEnumerable)value!);

            // Built-in views replace the default in their init accessors. The records of plug-ins need not.
            if (type.Type.Assembly == typeof(KindJson).Assembly) continue;
            if (property is not { Get: { } read, Set: { } write }) continue;
            var empty = list.GetField(nameof(ImmutableArray<>.Empty))!.GetValue(null);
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
