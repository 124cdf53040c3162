using System.ComponentModel;
using System.ComponentModel.DataAnnotations;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;

namespace ControlPlane.Api.Records;

/// <summary>
/// Generates a CustomResourceDefinition's schema from records. A field is required if it is not nullable and has no
/// default. Parameter defaults become schema defaults.
/// </summary>
internal sealed class RecordSchema
{
    private static readonly Dictionary<Type, (string Format, decimal? Min, decimal? Max)> IntegerTypes = new()
    {
        [typeof(byte)] = ("int32", byte.MinValue, byte.MaxValue),
        [typeof(sbyte)] = ("int32", sbyte.MinValue, sbyte.MaxValue),
        [typeof(short)] = ("int32", short.MinValue, short.MaxValue),
        [typeof(ushort)] = ("int32", ushort.MinValue, ushort.MaxValue),
        [typeof(int)] = ("int32", int.MinValue, int.MaxValue),
        [typeof(uint)] = ("int64", uint.MinValue, uint.MaxValue),
        [typeof(long)] = ("int64", null, null),
    };

    private readonly NullabilityInfoContext _nullability = new();
    private readonly Stack<Type> _ancestors = [];

    /// <summary>Returns the schema of a record.</summary>
    /// <param name="path">The record's path in the object, such as <c>spec</c>, for errors and columns.</param>
    /// <param name="isStatus">
    /// Whether this is the status, which is written incrementally and so has no required fields.
    /// </param>
    public JsonObject Of(Type type, string path, bool isStatus)
    {
        if (_ancestors.Contains(type))
        {
            throw new ArgumentException(
                $"{path} is a {type.Name} inside a {type.Name}: a schema cannot contain itself. Use a list of names, or"
                    + " JsonObject for free-form content");
        }

        _ancestors.Push(type);
        var fields = new JsonObject();
        var required = new JsonArray();
        foreach (var field in FieldsOf(type))
        {
            var schema = OfField(field, $"{path}.{field.Name}", isStatus);
            if (!isStatus && field.IsRequired && schema["default"] is null) required.Add((JsonNode)field.Name);
            fields[field.Name] = schema;
        }

        _ancestors.Pop();
        var whole = new JsonObject { ["type"] = "object", ["properties"] = fields };
        if (type.GetCustomAttribute<DescriptionAttribute>() is { } text) whole["description"] = text.Description;
        if (required.Count > 0) whole["required"] = required;
        return whole;
    }

    /// <summary>Returns a record's serialized fields, in declaration order.</summary>
    public IEnumerable<RecordField> FieldsOf(Type type)
    {
        var parameters = type.GetConstructors()
            .OrderByDescending(made => made.GetParameters().Length).FirstOrDefault()?.GetParameters() ?? [];
        foreach (var property in type.GetProperties(BindingFlags.Public | BindingFlags.Instance))
        {
            if (property.GetIndexParameters().Length > 0 || property.SetMethod is null
                || property.GetCustomAttribute<JsonIgnoreAttribute>() is not null)
            {
                continue;
            }

            var parameter = parameters.FirstOrDefault(one => one.Name == property.Name);
            var name = property.GetCustomAttribute<JsonPropertyNameAttribute>()?.Name
                ?? JsonNamingPolicy.CamelCase.ConvertName(property.Name);
            var isNullable = _nullability.Create(property).WriteState == NullabilityState.Nullable;
            var isRequired = parameter is null
                ? property.GetCustomAttribute<RequiredMemberAttribute>() is not null
                : !parameter.HasDefaultValue;
            yield return new(name, property, parameter, isNullable, isRequired && !isNullable);
        }
    }

    private JsonObject OfField(RecordField field, string path, bool isStatus)
    {
        var type = WithoutNull(field.Property.PropertyType);
        var schema = OfType(type, path, isStatus);
        if (field.Find<DescriptionAttribute>() is { } text) schema["description"] = text.Description;
        ApplyConstraints(schema, field, path);
        if (field.Parameter is { HasDefaultValue: true, DefaultValue: { } value })
        {
            schema["default"] = type.IsEnum ? Enum.GetName(type, value) : JsonValueOf(value, path);
        }

        // Default non-nullable collections to empty, so that reconcilers need no null checks.
        else if (!field.IsNullable && schema["type"]!.ToString() == "array") schema["default"] = new JsonArray();
        else if (!field.IsNullable && schema["additionalProperties"] is not null) schema["default"] = new JsonObject();
        return schema;
    }

    private JsonObject OfType(Type type, string path, bool isStatus)
    {
        if (type == typeof(string)) return new() { ["type"] = "string" };
        if (type == typeof(bool)) return new() { ["type"] = "boolean" };
        if (type == typeof(DateTimeOffset)) return new() { ["type"] = "string", ["format"] = "date-time" };
        if (type == typeof(byte[])) return new() { ["type"] = "string", ["format"] = "byte" };
        if (IsFloatingPoint(type)) return new() { ["type"] = "number" };
        if (type.IsEnum)
        {
            return new()
            {
                ["type"] = "string",
                ["enum"] = new JsonArray([.. Enum.GetNames(type).Select(name => (JsonNode)name)]),
            };
        }

        if (IntegerTypes.TryGetValue(type, out var number))
        {
            // Kubernetes does not enforce the format, so add bounds that match the .NET type.
            var whole = new JsonObject { ["type"] = "integer", ["format"] = number.Format };
            if (number.Min is { } min) whole["minimum"] = (long)min;
            if (number.Max is { } max) whole["maximum"] = (long)max;
            return whole;
        }

        if (type == typeof(JsonObject))
        {
            return new() { ["type"] = "object", ["x-kubernetes-preserve-unknown-fields"] = true };
        }

        if (ArgumentOf(type, typeof(IEnumerable<>)) is { } item)
        {
            return item.IsGenericType && item.GetGenericTypeDefinition() == typeof(KeyValuePair<,>)
                ? OfMap(type, item, path, isStatus)
                : new() { ["type"] = "array", ["items"] = OfType(WithoutNull(item), $"{path}[]", isStatus) };
        }

        return type.IsClass && type.Namespace?.StartsWith("System", StringComparison.Ordinal) != true
            ? Of(type, path, isStatus)
            : throw new ArgumentException(
                $"{path} has the type {type.Name}, which has no schema. Use string, bool, a number, an enum,"
                    + " DateTimeOffset, byte[], a record, a list or a dictionary of these, or JsonObject");
    }

    private JsonObject OfMap(Type type, Type pair, string path, bool isStatus)
    {
        if (pair.GenericTypeArguments[0] != typeof(string))
        {
            throw new ArgumentException($"{path} is a {type.Name}: dictionary keys must be strings");
        }

        var value = pair.GenericTypeArguments[1];
        return new()
        {
            ["type"] = "object",
            ["additionalProperties"] = OfType(WithoutNull(value), $"{path}[]", isStatus),
        };
    }

    private static void ApplyConstraints(JsonObject schema, RecordField field, string path)
    {
        var isText = schema["type"]!.ToString() == "string";
        if (field.Find<RangeAttribute>() is { } range)
        {
            schema["minimum"] = JsonValueOf(range.Minimum, path);
            schema["maximum"] = JsonValueOf(range.Maximum, path);
        }

        if (field.Find<RegularExpressionAttribute>() is { } pattern) schema["pattern"] = $"^(?:{pattern.Pattern})$";
        if (field.Find<MinLengthAttribute>() is { } min) schema[isText ? "minLength" : "minItems"] = min.Length;
        if (field.Find<MaxLengthAttribute>() is { } max) schema[isText ? "maxLength" : "maxItems"] = max.Length;
        if (field.Find<AllowedValuesAttribute>() is { } allowed)
        {
            var values = allowed.Values.OfType<object>().Select(value => JsonValueOf(value, path));
            schema["enum"] = new JsonArray([.. values]);
        }
    }

    internal static bool IsFloatingPoint(Type type) =>
        type == typeof(double) || type == typeof(float) || type == typeof(decimal);

    internal static Type WithoutNull(Type type) => Nullable.GetUnderlyingType(type) ?? type;

    private static JsonNode JsonValueOf(object value, string path) => value switch
    {
        string text => text,
        bool flag => flag,
        byte or sbyte or short or ushort or int or uint or long =>
            Convert.ToInt64(value, System.Globalization.CultureInfo.InvariantCulture),
        float or double => Convert.ToDouble(value, System.Globalization.CultureInfo.InvariantCulture),
        decimal number => number,
        _ => throw new ArgumentException(
            $"{path}: a value of type {value.GetType().Name} cannot be used in a schema"),
    };

    // Returns the type argument of a generic interface that the type is or implements.
    private static Type? ArgumentOf(Type type, Type contract) =>
        type.GetInterfaces().Append(type)
            .FirstOrDefault(one => one.IsGenericType && one.GetGenericTypeDefinition() == contract)
            ?.GenericTypeArguments[0];
}

/// <summary>One field of a record.</summary>
/// <param name="Name">The JSON name.</param>
/// <param name="Parameter">
/// The positional parameter that declares the property, or null if it is declared in the body.
/// </param>
internal sealed record RecordField(
    string Name, PropertyInfo Property, ParameterInfo? Parameter, bool IsNullable, bool IsRequired)
{
    /// <summary>Returns an attribute of the property or its parameter, or null.</summary>
    public T? Find<T>() where T : Attribute =>
        Property.GetCustomAttribute<T>() ?? Parameter?.GetCustomAttribute<T>();
}
