using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Expressions;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Definitions;

/// <summary>Compiles the CEL validation rules of a structural schema, deriving CEL types as it descends.</summary>
/// <param name="errors">Receives errors in the rules.</param>
/// <param name="isStrict">Rejects what Kubernetes rejects but version 0.1 accepted. Set for new definitions.</param>
internal sealed class RuleReader(FieldErrors errors, bool isStrict = false)
{
    private const string Keyword = "x-kubernetes-validations";

    private static readonly CelType Metadata = CelType.Object(
    [
        new("name", CelType.String), new("generateName", CelType.String),
    ]);

    /// <summary>Reports the errors in the rules of a definition's root schema.</summary>
    public static void Check(ObjectCheck schema) =>
        new RuleReader(schema.Errors, isStrict: true).Read(schema.Value, schema.PathOf(""));

    /// <summary>Compiles the rules of a root schema.</summary>
    /// <param name="path">The schema's path in the definition.</param>
    /// <returns>Null if the schema has no rules, in which case nothing is checked.</returns>
    public RuleTree? Read(JsonObject schema, string path = "") =>
        HasRules(schema) ? Read(schema, path, isResource: true, uncorrelatableList: null).Rules : null;

    private static bool HasRules(JsonNode? schema) => schema switch
    {
        JsonObject members => members.ContainsKey(Keyword) || members.Any(member => HasRules(member.Value)),
        JsonArray items => items.Any(HasRules),
        _ => false,
    };

    // A null type means that the node is not visible to CEL. uncorrelatableList is the path of an enclosing list whose
    // items have no keys, and therefore no oldSelf.
    private (CelType? Type, RuleTree? Rules) Read(
        JsonObject schema, string path, bool isResource, string? uncorrelatableList)
    {
        var fields = new Dictionary<string, CelType>();
        var trees = new Dictionary<string, RuleTree>();
        if (isResource)
        {
            fields["apiVersion"] = fields["kind"] = CelType.String;
            fields["metadata"] = Metadata;
        }

        foreach (var (name, node) in schema.Object("properties") ?? [])
        {
            if (node is not JsonObject field || (isResource && name is "apiVersion" or "kind" or "metadata")) continue;
            var (type, tree) = Read(field, $"{path}.properties[{name}]", IsEmbedded(field), uncorrelatableList);
            if (type is not null) fields[name] = type;
            if (tree is not null) trees[name] = tree;
        }

        var others = schema.Object("additionalProperties") is { } free
            ? Read(free, $"{path}.additionalProperties", IsEmbedded(free), uncorrelatableList)
            : default;
        var items = schema.Object("items") is { } element
            ? Read(element, $"{path}.items", IsEmbedded(element),
                uncorrelatableList ?? (schema.Text("x-kubernetes-list-type") == "map" ? null : path))
            : default;
        RejectInCombinators(schema, path);

        var own = TypeOf(schema, fields, others.Type, items.Type);
        var rules = own is null ? [] : ReadRules(schema, own, path, uncorrelatableList);
        if (own is null && schema.ContainsKey(Keyword))
        {
            errors.Invalid($"{path}.{Keyword}", "\"\"", "a rule requires a typed schema: set the schema's type");
        }

        // An untyped node can still have children with rules, which are looked up by name.
        return rules.IsEmpty && trees.Count == 0 && others.Rules is null && items.Rules is null
            ? (own, null)
            : (own, new(own ?? CelType.Dyn, schema.Text("type"), rules, trees.ToFrozenDictionary(),
                others.Rules, items.Rules));
    }

    private static bool IsEmbedded(JsonObject schema) => schema.Flag("x-kubernetes-embedded-resource") == true;

    private static CelType? TypeOf(
        JsonObject schema, Dictionary<string, CelType> fields, CelType? others, CelType? items)
    {
        if (schema.Flag("x-kubernetes-int-or-string") == true) return CelType.Dyn;
        return schema.Text("type") switch
        {
            "object" when schema.Object("additionalProperties") is not null =>
                others is null ? null : CelType.Map(CelType.String, others),
            "object" => CelType.Object(fields),
            "array" => items is null ? null : CelType.List(items, schema.Text("x-kubernetes-list-type") == "set",
                [.. schema.Texts("x-kubernetes-list-map-keys")]),
            "boolean" => CelType.Bool,
            "integer" => CelType.Int,
            "number" => CelType.Of(CelKind.Double),
            "string" => schema.Text("format") switch
            {
                "byte" => CelType.Of(CelKind.Bytes),
                "duration" => CelType.Of(CelKind.Duration),
                "date" or "date-time" => CelType.Of(CelKind.Timestamp),
                _ => CelType.String,
            },
            _ => null,
        };
    }

    private ImmutableArray<ValidationRule> ReadRules(
        JsonObject schema, CelType type, string path, string? uncorrelatableList)
    {
        var rules = ImmutableArray.CreateBuilder<ValidationRule>();
        foreach (var entry in schema.Items(Keyword))
        {
            var place = $"{path}.{Keyword}[{rules.Count}]";
            var rule = ValidationRule.Read(entry, type, errors, place, isStrict);
            rules.Add(rule);
            if (!rule.UsesOldSelf || uncorrelatableList is null) continue;
            errors.Invalid($"{place}.rule", Fields.Show(entry.Text("rule")),
                $"oldSelf cannot be used on the uncorrelatable portion of the schema within {uncorrelatableList}:"
                + " set that list's x-kubernetes-list-type to map, or put the rule on the list itself");
        }

        return rules.ToImmutable();
    }

    private void RejectInCombinators(JsonObject schema, string path)
    {
        foreach (var name in (ReadOnlySpan<string>)["allOf", "anyOf", "oneOf", "not"])
        {
            if (HasRules(schema[name]))
            {
                errors.Forbidden($"{path}.{name}", $"must not have {Keyword}: move the rules next to {name}");
            }
        }
    }
}
