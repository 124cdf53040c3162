using System.Collections.Frozen;
using System.Runtime.CompilerServices;
using System.Text.Json;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.FieldManagement;

/// <summary>Derives and caches the <see cref="FieldType"/> of built-in and custom kinds.</summary>
internal static class FieldTypes
{
    // Values without a schema are atomic below this depth. Otherwise fieldsV1, which nests deeper than the object that
    // it describes, could exceed DocumentReader.DepthMax.
    private const int SchemalessDepthMax = 24;

    private static readonly ConditionalWeakTable<object, FieldType> Cache = [];

    /// <summary>Any value, owned as a whole.</summary>
    public static FieldType Atomic { get; } = new() { Shapes = ValueShapes.Any, IsAtomic = true };

    private static FieldType Scalar { get; } = new() { Shapes = ValueShapes.Scalar };

    // Maps are granular and lists are atomic.
    private static FieldType Schemaless { get; } = Enumerable.Range(0, SchemalessDepthMax)
        .Aggregate(Atomic, (inner, _) => new() { Shapes = ValueShapes.Any, Element = inner });

    /// <summary>The type of the scale subresource.</summary>
    public static FieldType Scale => Named("io.k8s.api.autoscaling.v1.Scale");

    public static FieldType Of(ResourceDescriptor resource) => CustomKind.Of(resource) is { } custom
        ? Cache.GetValue(
            custom.Schema.Structure, static schema => Of((StructuralSchema)schema, false, isResource: true))
        : Of(SchemaCatalog.BuiltIn.Of(resource));

    private static FieldType Named(string name) => Of(SchemaCatalog.BuiltIn.Get(name));

    private static FieldType Of(SchemaNode node) =>
        Cache.GetValue(node, static node => Of((SchemaNode)node, ((SchemaNode)node).IsAtomic));

    private static FieldType Of(SchemaField field) => field switch
    {
        { Node.Type: SchemaType.Array } => new()
        {
            Shapes = ValueShapes.List,
            IsAtomic = field.ListType is not ("map" or "set"),
            Keys = field.ListMapKeys.Sort(StringComparer.Ordinal),
            Element = Of(field.Node.Element!),
        },
        { MapType: "" } => Of(field.Node),
        _ => Of(field.Node, field.MapType == "atomic"),
    };

    private static FieldType Of(SchemaNode node, bool isAtomic) => node.Type switch
    {
        SchemaType.Object => new()
        {
            Shapes = ValueShapes.Map,
            IsAtomic = isAtomic,
            Members = node.OrderedFields.ToFrozenDictionary(field => field.Name, MemberOf, StringComparer.Ordinal),
        },
        SchemaType.Map => new() { Shapes = ValueShapes.Map, IsAtomic = isAtomic, Element = Of(node.Element!) },
        SchemaType.FreeObject or SchemaType.Any => Atomic,
        _ => Scalar,
    };

    private static FieldMember MemberOf(SchemaField field) => new(field.Name, () => Of(field))
    {
        Default = field.NewDefault(),
        IsImplicit = field.Default is { } value
            ? value.ValueKind == JsonValueKind.Object || value.GetRawText() is "\"\"" or "0" or "false"
            // The times of conditions are structs, which Go serializes as null when they are unset. An IPAddress's
            // parentRef is required, but omitted when it is unset.
            : (field.IsRequired && field.Name != "parentRef")
                || field.Name is "lastProbeTime" or "lastTransitionTime" or "lastUpdateTime" or "lastHeartbeatTime",
    };

    /// <param name="isOpen">Whether an ancestor preserves unknown fields.</param>
    private static FieldType Of(StructuralSchema schema, bool isOpen, bool isResource = false)
    {
        isOpen |= schema.PreservesUnknownFields;
        if (schema.Type == "array")
        {
            return new()
            {
                Shapes = ValueShapes.List,
                IsAtomic = schema.ListType is not ("map" or "set"),
                Keys = schema.ListMapKeys.Sort(StringComparer.Ordinal),
                Element = schema.Items is { } items ? Of(items, isOpen) : Atomic,
            };
        }

        if (schema.Type is not ("" or "object")) return Scalar;
        var members = schema.Fields.ToDictionary(
            field => field.Key,
            field => new FieldMember(field.Key, () => Of(field.Value, isOpen)) { Default = field.Value.Default });
        if (isResource || schema.IsEmbeddedResource)
        {
            members["apiVersion"] = new("apiVersion", () => Scalar);
            members["kind"] = new("kind", () => Scalar);
            members["metadata"] = new("metadata", () => Named("io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta"));
        }

        var undeclared = isOpen || members.Count == 0 ? Schemaless : null;
        return new()
        {
            Shapes = schema.Type == "object" ? ValueShapes.Map : ValueShapes.Any,
            IsAtomic = schema.IsAtomic && !isResource,
            Members = members.ToFrozenDictionary(StringComparer.Ordinal),
            Element = schema.AdditionalProperties is { } values ? Of(values, isOpen) : undeclared,
        };
    }
}
