using System.Collections.Immutable;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Expressions;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Definitions;

/// <summary>
/// Validates a custom object against its schema, with kube-apiserver's error messages. The work can grow with the size
/// of the schema times the size of the value, so every keyword is charged to a budget.
/// </summary>
internal sealed class StructuralValidation
{
    /// <summary>
    /// The budget for one object, which is about one second. The largest objects with typical schemas use a tenth.
    /// </summary>
    public const long StepCountMax = 5_000_000;

    // The cost of formatting the path and message and of checking for a duplicate error.
    private const int ErrorStepCount = 200;

    private readonly FieldErrors _errors;
    private readonly string _root;
    private readonly FieldPath _path = new();
    private readonly Budget _budget;

    // True inside anyOf, oneOf or not, where errors are not reported and the first failure decides the result.
    private bool _isProbing;
    private bool _hasProbeFailed;

    /// <param name="errors">Receives the errors.</param>
    /// <param name="root">The path of the validated value, or "" for the whole object.</param>
    /// <param name="budget">A budget shared with other checks, or null to use a new one.</param>
    public StructuralValidation(FieldErrors errors, string root = "", Budget? budget = null)
    {
        _errors = errors;
        _root = root;
        _budget = budget ?? new(StepCountMax);
    }

    private string CurrentPath
    {
        get
        {
            if (_root.Length == 0) return _path.ToString();
            return _path.Depth == 0 ? _root : $"{_root}.{_path}";
        }
    }

    private bool ShouldStop => _budget.IsExhausted || _hasProbeFailed;

    /// <summary>Validates a field of a built-in kind, such as a default in a definition. It must be present.</summary>
    public static void CheckField(ObjectCheck owner, string field, StructuralSchema schema, Budget budget) =>
        new StructuralValidation(owner.Errors, owner.PathOf(field), budget).Check(owner.Value[field]!, schema);

    /// <param name="old">
    /// The stored value, or null on create. Unchanged values are not validated (ratcheting). Otherwise a stricter
    /// schema could block every update to an object, and its deletion.
    /// </param>
    public void Check(JsonNode? value, StructuralSchema schema, JsonNode? old = null)
    {
        Visit(value, schema, old);
        if (!_budget.IsExhausted) return;
        _errors.Forbidden(_root.Length == 0 ? "<nil>" : _root, "validation against the schema exceeded its cost budget;"
            + " make the object smaller, or use fewer allOf, anyOf, oneOf, enum and pattern keywords in lists");
    }

    /// <summary>Records a failure.</summary>
    /// <returns>Whether the caller should report it.</returns>
    private bool Fail()
    {
        _hasProbeFailed = _isProbing;
        return !_isProbing && _budget.Spend(ErrorStepCount);
    }

    private bool Matches(JsonNode? value, StructuralSchema schema)
    {
        if (ShouldStop) return false;
        var wasProbing = _isProbing;
        _isProbing = true;
        Visit(value, schema, null);
        var fits = !_hasProbeFailed;
        _isProbing = wasProbing;
        _hasProbeFailed = false;
        return fits;
    }

    private string Show(JsonNode? value)
    {
        var shown = Fields.Show(value);
        _budget.Spend(shown.Length);
        return shown;
    }

    private static int SizeOf(JsonNode? value) => value switch
    {
        JsonObject members => members.Count,
        JsonArray items => items.Count,
        JsonValue scalar when scalar.TryGetValue(out JsonElement raw) => JsonMarshal.GetRawUtf8Value(raw).Length / 32,
        JsonValue scalar when scalar.TryGetValue(out string? text) => text.Length / 32,
        _ => 0,
    };

    private void Visit(JsonNode? value, StructuralSchema schema, JsonNode? old)
    {
        if (ShouldStop || !_budget.Spend(1 + SizeOf(value))) return;
        if (old is not null && JsonNode.DeepEquals(value, old)) return;
        if (value is null && schema.IsNullable) return;
        if (!HasType(value, schema)) return;
        CheckEnumeration(value, schema);
        switch (value)
        {
            case JsonObject members:
                CheckObject(members, schema, old as JsonObject);
                break;
            case JsonArray items:
                CheckArray(items, schema, old);
                break;
            case JsonValue scalar when scalar.GetValueKind() == JsonValueKind.String:
                CheckString(scalar.GetValue<string>(), schema);
                break;
            case JsonValue scalar when scalar.GetValueKind() == JsonValueKind.Number:
                CheckNumber(scalar, schema);
                break;
        }

        CheckCombinators(value, schema);
    }

    private bool HasType(JsonNode? value, StructuralSchema schema)
    {
        if (schema is { Type: "", IsIntOrString: false }) return true;
        var given = TypeOf(value);
        if (schema.IsIntOrString)
        {
            if (given is "integer" or "string") return true;
            ReportWrongType("integer,string", given);
            return false;
        }

        if (schema.Type == given || (schema.Type == "number" && given == "integer")) return true;
        ReportWrongType(schema.Type, given);
        return false;
    }

    private void ReportWrongType(string wanted, string given)
    {
        if (!Fail()) return;
        _errors.TypeInvalid(
            CurrentPath, $"\"{given}\"", $"{CurrentPath} in body must be of type {wanted}: \"{given}\"");
    }

    private static string TypeOf(JsonNode? value) => value switch
    {
        null => "null",
        JsonObject => "object",
        JsonArray => "array",
        _ => value.GetValueKind() switch
        {
            JsonValueKind.String => "string",
            JsonValueKind.Number => JsonNumbers.TryRead(value, out _) || WholeNumbers.TryRead(value, out _)
                ? "integer"
                : "number",
            _ => "boolean",
        },
    };

    private void CheckEnumeration(JsonNode? value, StructuralSchema schema)
    {
        if (schema.Enumeration.IsEmpty) return;
        var stepCount = ((long)schema.Enumeration.Length * (1 + SizeOf(value))) + (schema.EnumerationSize / 32);
        if (!_budget.Spend(stepCount)) return;
        foreach (var allowed in schema.Enumeration)
        {
            if (JsonNode.DeepEquals(allowed, value)) return;
        }

        if (!Fail() || !_budget.Spend(schema.EnumerationSize)) return;
        _errors.NotSupported(CurrentPath, Display(value), [.. schema.Enumeration.Select(Display)]);
    }

    private string Display(JsonNode? value) => value?.GetValueKind() == JsonValueKind.String
        ? value.GetValue<string>()
        : Show(value);

    private void CheckObject(JsonObject members, StructuralSchema schema, JsonObject? old)
    {
        if (schema.Limits.TryGetValue("minProperties", out var min) && members.Count < min)
        {
            ReportInvalid(members, $"should have at least {Number(min)} properties");
        }

        if (schema.Limits.TryGetValue("maxProperties", out var max) && members.Count > max && Fail())
        {
            _errors.TooMany(CurrentPath, members.Count, (int)Math.Min(max, int.MaxValue));
        }

        foreach (var name in schema.Required)
        {
            if (ShouldStop || !_budget.Spend(1 + (name.Length / 32))) return;
            if (members.ContainsKey(name) || !Fail()) continue;
            _path.Push(name);
            _errors.Required(CurrentPath);
            _path.Pop();
        }

        foreach (var (name, value) in members)
        {
            if (ShouldStop || !_budget.Spend(name.Length / 32)) return;
            if ((schema.Fields.GetValueOrDefault(name) ?? schema.AdditionalProperties) is not { } field) continue;
            _path.Push(name);
            Visit(value, field, old?[name]);
            _path.Pop();
        }

        if (schema.IsEmbeddedResource && !_isProbing) CheckEmbeddedResource(members);
    }

    private void CheckEmbeddedResource(JsonObject embedded)
    {
        if (!_budget.Spend(ErrorStepCount / 4)) return;
        var prefix = CurrentPath;
        var apiVersion = embedded.Text("apiVersion");
        var kind = embedded.Text("kind");
        if (apiVersion.Length == 0) _errors.Required($"{prefix}.apiVersion", "must not be empty");
        else if (apiVersion.AsSpan().Count('/') > 1)
        {
            Invalid("apiVersion", apiVersion, $"unexpected GroupVersion string: {Excerpt.Of(apiVersion, 60)}");
        }

        if (kind.Length == 0) _errors.Required($"{prefix}.kind", "must not be empty");
        else if (ObjectNames.Dns1035LabelProblem(kind.ToLowerInvariant()) is { } problem)
        {
            Invalid("kind", kind, $"may have mixed case, but should otherwise match: {problem}");
        }

        if (embedded.Object("metadata") is not { } metadata) return;
        CheckName("name", ObjectNames.PathSegmentProblem);
        CheckName("generateName", name => ObjectNames.PathSegmentProblem(name + "a"));
        CheckName("namespace", ObjectNames.Dns1123LabelProblem);
        MetadataValidation.ValidateLabels(metadata.Object("labels"), $"{prefix}.metadata.labels", _errors);
        MetadataValidation.ValidateAnnotations(
            metadata.Object("annotations"), $"{prefix}.metadata.annotations", _errors);

        void CheckName(string field, Func<string, string?> problemOf)
        {
            if (metadata.Text(field) is not { Length: > 0 } name || problemOf(name) is not { } problem) return;
            Invalid($"metadata.{field}", name, problem);
        }

        void Invalid(string field, string value, string problem) =>
            _errors.Invalid($"{prefix}.{field}", Show(value), problem);
    }

    private void CheckArray(JsonArray items, StructuralSchema schema, JsonNode? old)
    {
        if (schema.Limits.TryGetValue("minItems", out var min) && items.Count < min)
        {
            ReportInvalid(items, $"should have at least {Number(min)} items");
        }

        if (schema.Limits.TryGetValue("maxItems", out var max) && items.Count > max && Fail())
        {
            _errors.TooMany(CurrentPath, items.Count, (int)Math.Min(max, int.MaxValue));
        }

        if (!_budget.Spend(10L * schema.ListMapKeys.Length * (items.Count + SizeOf(old)))) return;
        var before = ByKey(old, schema.ListMapKeys);
        var seen = new HashSet<string>(StringComparer.Ordinal);
        for (var i = 0; i < items.Count && !ShouldStop; i++)
        {
            _path.Push(i);
            var key = KeyOf(items[i], schema);
            if (key is not null) _budget.Spend(5 + (key.Length / 4));
            if (schema.Items is { } element) Visit(items[i], element, before.GetValueOrDefault(key ?? ""));
            if (key is not null && !seen.Add(key) && Fail()) _errors.Duplicate(CurrentPath, key);
            _path.Pop();
        }
    }

    // Returns the item's identity, or null if the list allows duplicates.
    private static string? KeyOf(JsonNode? item, StructuralSchema schema) => schema.ListType switch
    {
        "set" => Fields.Show(item),
        "map" when item is JsonObject members => KeyOf(members, schema.ListMapKeys),
        _ => null,
    };

    /// <summary>Indexes a list's items by their map keys. The result is empty if the list has no keys.</summary>
    public static Dictionary<string, JsonNode> ByKey(JsonNode? list, ImmutableArray<string> keys)
    {
        var elements = new Dictionary<string, JsonNode>(StringComparer.Ordinal);
        foreach (var element in keys.IsEmpty ? [] : list.Items()) elements[KeyOf(element, keys)] = element;
        return elements;
    }

    /// <summary>Serializes an item's map keys. Items with equal results have the same identity.</summary>
    public static string KeyOf(JsonObject element, ImmutableArray<string> keys) => Fields.Show(
        new JsonObject(keys.Select(key => KeyValuePair.Create(key, element[key]?.DeepClone()))));

    private void CheckString(string text, StructuralSchema schema)
    {
        var length = text.Length;
        if (schema.Limits.Count > 0)
        {
            foreach (var letter in text) length -= char.IsLowSurrogate(letter) ? 1 : 0;
        }

        if (schema.Limits.TryGetValue("minLength", out var min) && length < min)
        {
            ReportInvalid(text, $"should be at least {Number(min)} chars long");
        }

        if (schema.Limits.TryGetValue("maxLength", out var max) && length > max && Fail())
        {
            _errors.TooLong(CurrentPath, (int)Math.Min(max, int.MaxValue));
        }

        if (schema.Pattern is { } pattern && !pattern.IsMatch(text, _budget) && Fail())
        {
            _budget.Spend(pattern.ToString().Length);
            _errors.Invalid(CurrentPath, Show(text), $"{CurrentPath} in body should match '{pattern}'");
        }

        if (schema.Format.Length == 0 || !_budget.Spend(10 + (text.Length / 2))) return;
        if (!StringFormats.IsValid(text, schema.Format) && Fail())
        {
            _errors.TypeInvalid(
                CurrentPath, Show(text), $"{CurrentPath} in body must be of type {schema.Format}: {Show(text)}");
        }
    }

    private void CheckNumber(JsonValue value, StructuralSchema schema)
    {
        if (schema.Limits.Count == 0) return;
        var number = StructuralSchema.NumberOf(value)!.Value;
        long? whole = JsonNumbers.TryRead(value, out var exact) ? exact : null;
        if (schema.Limits.TryGetValue("minimum", out var min)
            && (schema.ExcludesMinimum ? CompareTo(min) <= 0 : CompareTo(min) < 0))
        {
            ReportInvalid(value, schema.ExcludesMinimum
                ? $"should be greater than {Number(min)}"
                : $"should be greater than or equal to {Number(min)}");
        }

        if (schema.Limits.TryGetValue("maximum", out var max)
            && (schema.ExcludesMaximum ? CompareTo(max) >= 0 : CompareTo(max) > 0))
        {
            ReportInvalid(value, schema.ExcludesMaximum
                ? $"should be less than {Number(max)}"
                : $"should be less than or equal to {Number(max)}");
        }

        if (schema.Limits.TryGetValue("multipleOf", out var factor) && factor > 0 && !IsMultipleOf(factor))
        {
            ReportInvalid(value, $"should be a multiple of {Number(factor)}");
        }

        // A double cannot represent large integers exactly.
        int CompareTo(double limit) => whole is { } integer && double.IsInteger(limit)
            ? ((Int128)integer).CompareTo(Int128.CreateSaturating(limit))
            : number.CompareTo(limit);

        // Allow for rounding: 0.3 / 0.1 is not 3 in floating point.
        bool IsMultipleOf(double step) => whole is { } integer && double.IsInteger(step)
            ? integer % Int128.CreateSaturating(step) == 0
            : Math.Abs((number / step) - Math.Round(number / step)) <= 1e-9 * Math.Abs(number / step);
    }

    private void CheckCombinators(JsonNode? value, StructuralSchema schema)
    {
        foreach (var also in schema.AllOf)
        {
            if (ShouldStop) return;
            Visit(value, also, null);
        }

        if (ShouldStop || (schema is { AnyOf.IsEmpty: true, OneOf.IsEmpty: true, Not: null })) return;
        if (!schema.AnyOf.IsEmpty && CountMatches(value, schema.AnyOf, enough: 1) == 0 && Fail())
        {
            _errors.Invalid(CurrentPath, Show(value), $"\"{CurrentPath}\" must validate at least one schema (anyOf)");
        }

        if (!schema.OneOf.IsEmpty && CountMatches(value, schema.OneOf, int.MaxValue) is not 1 and var fitting && Fail())
        {
            var found = fitting == 0 ? "Found none valid" : $"Found {fitting} valid alternatives";
            _errors.Invalid(
                CurrentPath, Show(value), $"\"{CurrentPath}\" must validate one and only one schema (oneOf). {found}");
        }

        if (schema.Not is { } excluded && Matches(value, excluded) && Fail())
        {
            _errors.Invalid(CurrentPath, Show(value), $"\"{CurrentPath}\" must not validate the schema (not)");
        }
    }

    private int CountMatches(JsonNode? value, ImmutableArray<StructuralSchema> alternatives, int enough)
    {
        var count = 0;
        for (var i = 0; i < alternatives.Length && count < enough && !ShouldStop; i++)
        {
            if (Matches(value, alternatives[i])) count++;
        }

        return count;
    }

    private void ReportInvalid(JsonNode value, string problem)
    {
        if (Fail()) _errors.Invalid(CurrentPath, Show(value), $"{CurrentPath} in body {problem}");
    }

    private static string Number(double number) => number.ToString(CultureInfo.InvariantCulture);
}
