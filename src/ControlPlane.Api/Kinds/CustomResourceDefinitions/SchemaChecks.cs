using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Patterns;

namespace ControlPlane.Api.Kinds.CustomResourceDefinitions;

/// <summary>
/// Checks that a schema is structural: every value has a type, so that fields can be pruned and defaulted.
/// </summary>
/// <param name="budget">Shared by the patterns and defaults of all versions of a definition.</param>
internal sealed class SchemaChecks(FieldErrors errors, Budget budget)
{
    private static readonly string[] Types = ["array", "boolean", "integer", "number", "object", "string"];

    private static readonly string[] Unsupported =
        ["$ref", "patternProperties", "definitions", "dependencies", "additionalItems", "id"];

    /// <param name="schema">The root schema.</param>
    /// <param name="path">The schema's path in the definition.</param>
    public void Check(JsonObject schema, string path)
    {
        Check(schema, path, "must not be empty at the root");
        if (schema.Text("type") is { Length: > 0 } type and not "object")
        {
            errors.Invalid($"{path}.type", $"\"{type}\"", "must be object at the root");
        }

        // CEL rules depend on the types, so compile them only if the schema is valid.
        if (!errors.Any) new RuleReader(errors, isStrict: true).Read(schema, path);
    }

    private void Check(JsonObject schema, string path, string withoutType)
    {
        foreach (var name in Unsupported)
        {
            if (schema.Has(name)) errors.Forbidden($"{path}.{name}", $"{name} is not supported");
        }

        if (schema.Flag("uniqueItems") == true)
        {
            errors.Forbidden($"{path}.uniqueItems", "uniqueItems cannot be set to true since the runtime complexity"
                + " becomes quadratic; use x-kubernetes-list-type: set");
        }

        if (schema.Flag("x-kubernetes-preserve-unknown-fields") == false)
        {
            errors.Invalid($"{path}.x-kubernetes-preserve-unknown-fields", "false", "must be true or undefined");
        }

        CheckFields(schema, path);
        if (schema.Object("additionalProperties") is { } others)
        {
            Check(others, $"{path}.additionalProperties", "must not be empty for specified object fields");
        }

        CheckItems(schema, path);
        CheckType(schema, path, withoutType);
        CheckPatterns(schema, path, isAlternative: false);
        if (schema.At("default") is not { } value || budget.IsExhausted) return;
        var structure = StructuralSchema.Of(schema);
        new StructuralValidation(errors, $"{path}.default", budget).Check(value, structure);
        var pruning = new StructuralPruning();
        pruning.Prune(value.DeepClone(), structure);
        if (pruning.Unknown is [var unknown, ..])
        {
            errors.Invalid($"{path}.default", Fields.Show(value), $"must not have unknown fields: {unknown.Path}");
        }
    }

    // Check already recurses into properties and items, but not into allOf, anyOf, oneOf or not.
    private void CheckPatterns(JsonObject schema, string path, bool isAlternative)
    {
        if (schema.Text("pattern") is { Length: > 0 } text && !budget.IsExhausted)
        {
            if (Pattern.Parse(text, out var problem) is not { } pattern)
            {
                errors.Invalid($"{path}.pattern", Fields.Show(text),
                    $"must be a valid regular expression in RE2's syntax, but isn't: {problem}");
            }
            else if (!budget.Spend(2L * pattern.Size))
            {
                errors.Forbidden($"{path}.pattern", "the patterns of this definition are too large together; replace"
                    + " counted repetitions such as {1,1000} with maxLength");
            }
        }

        foreach (var keyword in (ReadOnlySpan<string>)["allOf", "anyOf", "oneOf"])
        {
            foreach (var (i, inner) in schema.Items(keyword).Index()) Inner(inner, $"{keyword}[{i}]");
        }

        Inner(schema["not"], "not");
        if (!isAlternative) return;
        Inner(schema["items"], "items");
        foreach (var (name, field) in schema.Object("properties") ?? []) Inner(field, $"properties[{name}]");

        void Inner(JsonNode? node, string step)
        {
            if (node is JsonObject inner) CheckPatterns(inner, $"{path}.{step}", isAlternative: true);
        }
    }

    private void CheckFields(JsonObject schema, string path)
    {
        if (schema.Object("properties") is not { } properties) return;
        if (schema.At("additionalProperties") is not null && schema.Flag("additionalProperties") != true)
        {
            errors.Forbidden(
                $"{path}.additionalProperties", "additionalProperties and properties are mutual exclusive");
        }

        foreach (var (name, field) in properties)
        {
            Check(field as JsonObject ?? [], $"{path}.properties[{name}]",
                "must not be empty for specified object fields");
        }
    }

    private void CheckItems(JsonObject schema, string path)
    {
        if (schema.Text("type") != "array") return;
        if (schema.Object("items") is not { } items)
        {
            errors.Required($"{path}.items", "must be specified");
            return;
        }

        Check(items, $"{path}.items", "must not be empty for specified array items");
        if (schema.Text("x-kubernetes-list-type") != "map") return;
        var keys = schema.Texts("x-kubernetes-list-map-keys");
        if (keys.Count == 0)
        {
            errors.Required($"{path}.x-kubernetes-list-map-keys",
                "must not be empty if x-kubernetes-list-type is map");
        }

        for (var i = 0; i < keys.Count; i++)
        {
            if (items.At("properties", keys[i]) is not null) continue;
            errors.Invalid($"{path}.x-kubernetes-list-map-keys[{i}]", $"\"{keys[i]}\"",
                "entries must all be names of item properties");
        }
    }

    private void CheckType(JsonObject schema, string path, string withoutType)
    {
        var isFree = schema.Flag("x-kubernetes-int-or-string") == true
            || schema.Flag("x-kubernetes-preserve-unknown-fields") == true;
        if (schema.Text("type") is not { Length: > 0 } type)
        {
            if (!isFree) errors.Required($"{path}.type", withoutType);
        }
        else if (!Types.Contains(type)) errors.NotSupported($"{path}.type", type, Types);
    }
}
