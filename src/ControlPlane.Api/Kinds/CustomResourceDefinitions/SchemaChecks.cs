using ControlPlane.Api.Definitions;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Patterns;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.CustomResourceDefinitions;

/// <summary>
/// Checks that a schema is structural: every value has a type, so that fields can be pruned and defaulted.
/// </summary>
/// <param name="budget">Shared by the patterns and defaults of all versions of a definition.</param>
internal sealed class SchemaChecks(Budget budget)
{
    private static readonly string[] Types = ["array", "boolean", "integer", "number", "object", "string"];

    private static readonly string[] Unsupported =
        ["$ref", "patternProperties", "definitions", "dependencies", "additionalItems", "id"];

    /// <param name="schema">The root schema.</param>
    public void Check(ObjectCheck schema)
    {
        Check(schema, "must not be empty at the root");
        if (schema.Text("type") is { Length: > 0 } and not "object")
        {
            schema.Invalid("type", "must be object at the root");
        }

        // CEL rules depend on the types, so compile them only if the schema is valid.
        if (!schema.HasErrors) RuleReader.Check(schema);
    }

    private void Check(ObjectCheck schema, string withoutType)
    {
        foreach (var name in Unsupported)
        {
            if (schema.Has(name)) schema.Forbidden(name, $"{name} is not supported");
        }

        if (schema.IsTrue("uniqueItems"))
        {
            schema.Forbidden("uniqueItems", "uniqueItems cannot be set to true since the runtime complexity"
                + " becomes quadratic; use x-kubernetes-list-type: set");
        }

        if (schema.Value.Flag("x-kubernetes-preserve-unknown-fields") == false)
        {
            schema.Invalid("x-kubernetes-preserve-unknown-fields", "must be true or undefined");
        }

        CheckFields(schema);
        if (schema.Child("additionalProperties") is { } others)
        {
            Check(others, "must not be empty for specified object fields");
        }

        CheckItems(schema);
        CheckType(schema, withoutType);
        CheckPatterns(schema, isAlternative: false);
        if (schema.Value.At("default") is not { } value || budget.IsExhausted) return;
        var structure = StructuralSchema.Of(schema.Value);
        StructuralValidation.CheckField(schema, "default", structure, budget);
        var pruning = new StructuralPruning();
        pruning.Prune(value.DeepClone(), structure);
        if (pruning.Unknown is [var unknown, ..])
        {
            schema.Invalid("default", value, $"must not have unknown fields: {unknown.Path}");
        }
    }

    // Check already recurses into properties and items, but not into allOf, anyOf, oneOf or not.
    private void CheckPatterns(ObjectCheck schema, bool isAlternative)
    {
        if (schema.Text("pattern") is { Length: > 0 } text && !budget.IsExhausted)
        {
            if (Pattern.Parse(text, out var problem) is not { } pattern)
            {
                schema.Invalid("pattern", $"must be a valid regular expression in RE2's syntax, but isn't: {problem}");
            }
            else if (!budget.Spend(2L * pattern.Size))
            {
                schema.Forbidden("pattern", "the patterns of this definition are too large together; replace"
                    + " counted repetitions such as {1,1000} with maxLength");
            }
        }

        foreach (var keyword in (ReadOnlySpan<string>)["allOf", "anyOf", "oneOf"])
        {
            foreach (var inner in schema.Items(keyword)) Inner(inner);
        }

        Inner(schema.Child("not"));
        if (!isAlternative) return;
        Inner(schema.Child("items"));
        foreach (var field in schema.Entries("properties")) Inner(field);

        void Inner(ObjectCheck? inner)
        {
            if (inner is not null) CheckPatterns(inner, isAlternative: true);
        }
    }

    private void CheckFields(ObjectCheck schema)
    {
        if (schema.Value.Object("properties") is null) return;
        if (schema.Value.At("additionalProperties") is not null && schema.Value.Flag("additionalProperties") != true)
        {
            schema.Forbidden("additionalProperties", "additionalProperties and properties are mutual exclusive");
        }

        foreach (var field in schema.Entries("properties"))
        {
            Check(field, "must not be empty for specified object fields");
        }
    }

    private void CheckItems(ObjectCheck schema)
    {
        if (schema.Text("type") != "array") return;
        if (schema.Child("items") is not { } items)
        {
            schema.Required("items", "must be specified");
            return;
        }

        Check(items, "must not be empty for specified array items");
        if (schema.Text("x-kubernetes-list-type") != "map") return;
        var keys = schema.Value.Texts("x-kubernetes-list-map-keys");
        if (keys.Count == 0)
        {
            schema.Required("x-kubernetes-list-map-keys", "must not be empty if x-kubernetes-list-type is map");
        }

        for (var i = 0; i < keys.Count; i++)
        {
            if (items.Value.At("properties", keys[i]) is not null) continue;
            schema.Invalid(("x-kubernetes-list-map-keys", i), "entries must all be names of item properties");
        }
    }

    private static void CheckType(ObjectCheck schema, string withoutType)
    {
        var isFree = schema.IsTrue("x-kubernetes-int-or-string")
            || schema.IsTrue("x-kubernetes-preserve-unknown-fields");
        if (schema.Text("type").Length > 0) schema.OneOf("type", Types);
        else if (!isFree) schema.Required("type", withoutType);
    }
}
