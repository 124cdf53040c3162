using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Schemas;

/// <summary>Returns why a string is invalid, or null if it is valid.</summary>
internal delegate string? SyntaxRule(string value);

/// <summary>A JSON object under validation, with its position in the document. Methods select a part of it with a
/// <see cref="FieldRef"/>. A path is formatted only when an error is reported.</summary>
/// <remarks>Checks of a value pass when the field is absent. Use <see cref="Require"/> for mandatory fields.</remarks>
internal sealed class ObjectCheck
{
    private readonly int _index;

    private ObjectCheck(JsonObject value, ObjectCheck? parent, string name, int index, FieldErrors errors)
    {
        Value = value;
        Parent = parent;
        Name = name;
        _index = index;
        Errors = errors;
    }

    public JsonObject Value { get; }

    /// <summary>The enclosing object, or null for the root.</summary>
    public ObjectCheck? Parent { get; }

    /// <summary>The field of <see cref="Parent"/> that holds this object or its list.</summary>
    public string Name { get; }

    public FieldErrors Errors { get; }

    /// <summary>Whether an error has been reported anywhere in the document.</summary>
    public bool HasErrors => Errors.Any;

    public static ObjectCheck Of(JsonObject document, FieldErrors? errors = null) =>
        new(document, null, "", -1, errors ?? new());

    public string PathOf(FieldRef field)
    {
        var own = Parent?.PathOf((Name, _index)) ?? "";
        var last = field.ToString();
        if (own.Length == 0) return last;
        return last.Length == 0 ? own : $"{own}.{last}";
    }

    /// <exception cref="ApiException">422 with all errors of the document, if it has any.</exception>
    public void ThrowIfInvalid(GroupVersionKind kind, string name)
    {
        if (HasErrors) throw ApiErrors.Invalid(kind, name, Errors);
    }

    /// <summary>Returns the object in a field, or null if the field is absent.</summary>
    public ObjectCheck? Child(string field) =>
        Value[field] is JsonObject child ? new(child, this, field, -1, Errors) : null;

    /// <summary>Returns the object at a path of fields, or an empty object if it is absent.</summary>
    public ObjectCheck ChildOrEmpty(params ReadOnlySpan<string> path)
    {
        var check = this;
        foreach (var field in path) check = check.Child(field) ?? check.Alias(field, []);
        return check;
    }

    /// <summary>Wraps any object so that its errors are reported under the given field.</summary>
    public ObjectCheck Alias(FieldRef field, JsonObject value) => new(value, this, field.ToString(), -1, Errors);

    /// <summary>Returns the values of a map. One that is not an object counts as an empty object.</summary>
    public IEnumerable<ObjectCheck> Entries(string field) =>
        (Value.Object(field) ?? []).Select(entry => Alias((field, entry.Key), entry.Value as JsonObject ?? []));

    public IEnumerable<ObjectCheck> Items(string field) => Value[field] is JsonArray items ? ItemsOf(field, items) : [];

    public bool Has(string field) => Value.Has(field);

    public string Text(params ReadOnlySpan<string> path) => Value.Text(path);

    public long? Number(params ReadOnlySpan<string> path) => Value.Number(path);

    public bool IsTrue(params ReadOnlySpan<string> path) => Value.Flag(path) == true;

    public int Count(params ReadOnlySpan<string> path) => Value.Count(path);

    public Quantity? Amount(params ReadOnlySpan<string> path) =>
        Value.At(path) is { } node && Quantity.TryParse(node.ToString(), out var amount) ? amount : null;

    /// <summary>Counts the fields that are present.</summary>
    public int CountOf(params ReadOnlySpan<string> fields)
    {
        var count = 0;
        foreach (var field in fields) count += Has(field) ? 1 : 0;
        return count;
    }

    public void Required(FieldRef field, string detail = "") => Errors.Required(PathOf(field), detail);

    public void Forbidden(FieldRef field, string detail) => Errors.Forbidden(PathOf(field), detail);

    public void Invalid(FieldRef field, string detail) => Errors.Invalid(PathOf(field), Show(field), detail);

    public void Invalid(FieldRef field, JsonNode? value, string detail) =>
        Errors.Invalid(PathOf(field), Fields.Show(value), detail);

    /// <summary>Reports an invalid value with an unquoted placeholder instead of the value.</summary>
    public void InvalidAs(FieldRef field, string placeholder, string detail) =>
        Errors.Invalid(PathOf(field), placeholder, detail);

    public void NotSupported(FieldRef field, string value, params ReadOnlySpan<string> supported) =>
        Errors.NotSupported(PathOf(field), value, supported);

    public void TooLong(FieldRef field, int lengthMax) => Errors.TooLong(PathOf(field), lengthMax);

    public void Duplicate(FieldRef field, JsonNode? value) => Errors.Duplicate(PathOf(field), Fields.Show(value));

    public void Duplicate(FieldRef field) => Errors.Duplicate(PathOf(field), Show(field));

    public void NotFound(FieldRef field) => Errors.NotFound(PathOf(field), Show(field));

    /// <summary>Reports each field that is absent, an empty string or an empty list.</summary>
    /// <returns>True if all are present.</returns>
    public bool Require(params ReadOnlySpan<string> fields)
    {
        var isComplete = true;
        foreach (var field in fields)
        {
            if (Value[field] is not (null or JsonArray { Count: 0 }) && Value.TextOrNull(field) != "") continue;
            Required(field);
            isComplete = false;
        }

        return isComplete;
    }

    /// <summary>Checks a string, or each string of a list.</summary>
    public void Syntax(string field, SyntaxRule rule)
    {
        if (Value[field] is JsonArray items)
        {
            for (var i = 0; i < items.Count; i++)
            {
                if (rule(items[i].Text()) is { } problem) Invalid((field, i), items[i], problem);
            }
        }
        else if (Value.TextOrNull(field) is { } text && rule(text) is { } problem) Invalid(field, problem);
    }

    public void RequireSyntax(string field, SyntaxRule rule)
    {
        if (Require(field)) Syntax(field, rule);
    }

    /// <summary>Checks a string, or each string of a list, against the supported values.</summary>
    public void OneOf(string field, params ReadOnlySpan<string> supported)
    {
        if (Value[field] is JsonArray items)
        {
            for (var i = 0; i < items.Count; i++)
            {
                if (supported.Contains(items[i].Text())) continue;
                Errors.NotSupported(PathOf((field, i)), items[i].Text(), supported);
            }
        }
        else if (Value.TextOrNull(field) is { } text && !supported.Contains(text))
        {
            Errors.NotSupported(PathOf(field), text, supported);
        }
    }

    /// <summary>Like <see cref="OneOf"/> for a string, but reports an absent value as unsupported too.</summary>
    public void RequireOneOf(string field, params ReadOnlySpan<string> supported)
    {
        if (!supported.Contains(Text(field))) NotSupported(field, Text(field), supported);
    }

    /// <summary>Checks a number, or each number of a list. Both bounds are inclusive.</summary>
    public void Between(string field, long min, long max)
    {
        if (Value[field] is JsonArray items)
        {
            for (var i = 0; i < items.Count; i++)
            {
                if (items[i].Number() < min || items[i].Number() > max) Invalid((field, i), items[i], Problem());
            }
        }
        else if (Number(field) < min || Number(field) > max) Invalid(field, Problem());

        string Problem() => $"must be between {min} and {max}, inclusive";
    }

    public void NotNegative(params ReadOnlySpan<string> fields)
    {
        foreach (var field in fields)
        {
            if (Number(field) < 0) Invalid(field, "must be greater than or equal to 0");
        }
    }

    public void Positive(string field)
    {
        if (Number(field) <= 0) Invalid(field, "must be greater than zero");
    }

    /// <summary>Checks that no quantity in a map is negative.</summary>
    public void NotNegativeAmounts(string field)
    {
        foreach (var (name, value) in Value.Object(field) ?? [])
        {
            if (Amount(field, name) is not { IsNegative: true }) continue;
            Invalid((field, name), value, "must be greater than or equal to 0");
        }
    }

    /// <summary>Limits the number of items in a list or map, or the length of a string.</summary>
    public void AtMost(string field, int max)
    {
        if (Count(field) > max) Errors.TooMany(PathOf(field), Count(field), max);
        else if (Text(field).Length > max) Errors.TooLong(PathOf(field), max);
    }

    /// <summary>Checks that the strings in a list are unique.</summary>
    public void Unique(string field)
    {
        if (Value[field] is not JsonArray { Count: > 1 } items) return;
        var seen = new HashSet<string>(StringComparer.Ordinal);
        for (var i = 0; i < items.Count; i++)
        {
            if (!seen.Add(items[i].Text())) Errors.Duplicate(PathOf((field, i)), Fields.Show(items[i]));
        }
    }

    /// <summary>Checks that the objects in a list have unique values in an optional string field.</summary>
    public void UniqueBy(string field, string key)
    {
        if (Count(field) < 2) return;
        var seen = new HashSet<string>(StringComparer.Ordinal);
        foreach (var item in Items(field))
        {
            if (item.Value.TextOrNull(key) is { } text && !seen.Add(text)) item.Duplicate(key);
        }
    }

    public void Labels(string field)
    {
        if (Value[field] is JsonObject labels) MetadataValidation.ValidateLabels(labels, PathOf(field), Errors);
    }

    public void Annotations(string field)
    {
        if (Value[field] is JsonObject values) MetadataValidation.ValidateAnnotations(values, PathOf(field), Errors);
    }

    /// <summary>Checks the value of one of this object's annotations, if it is set.</summary>
    public void Annotation(string key, Func<string, string?> problemOf)
    {
        if (Value.TextOrNull("metadata", "annotations", key) is not { } text || problemOf(text) is not { } why) return;
        ChildOrEmpty("metadata").Invalid(("annotations", key), text, why);
    }

    /// <summary>Reports each field that differs from the stored object's.</summary>
    public void Immutable(JsonNode? stored, params ReadOnlySpan<string> fields)
    {
        foreach (var field in fields)
        {
            if (!JsonNode.DeepEquals(Value[field], stored.At(field))) Invalid(field, "field is immutable");
        }
    }

    private IEnumerable<ObjectCheck> ItemsOf(string field, JsonArray items)
    {
        for (var i = 0; i < items.Count; i++)
        {
            if (items[i] is JsonObject item) yield return new(item, this, field, i, Errors);
        }
    }

    // Objects are abbreviated: they can be large, and their path identifies them.
    private string Show(FieldRef field) => field.ValueIn(Value) is var node
        && node?.GetValueKind() == JsonValueKind.Object ? "{…}" : Fields.Show(node);
}
