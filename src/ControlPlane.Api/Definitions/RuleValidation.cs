using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Expressions;

namespace ControlPlane.Api.Definitions;

/// <summary>Evaluates a kind's CEL validation rules against an object. Use one instance per object.</summary>
internal sealed class RuleValidation(FieldErrors errors)
{
    private const int FailureStepCount = 200;

    // Kubernetes' cost limit for all rules of one object, which is about one second.
    private readonly Budget _budget = new(10_000_000);
    private readonly FieldPath _path = new();
    private (string Place, string Type) _exhaustedAt = ("<nil>", "object");

    /// <param name="old">The stored object, or null on create.</param>
    public void Check(RuleTree rules, JsonObject document, JsonObject? old)
    {
        Walk(rules, document, new(document, old, null));
        if (!_budget.IsExhausted || ChangesOnlyMetadata(document, old)) return;
        errors.Invalid(_exhaustedAt.Place, $"\"{_exhaustedAt.Type}\"",
            "validation failed due to running out of cost budget, no further validation rules will be run");
    }

    // Allow finalizers to be removed from an object that exceeds the cost budget.
    private static bool ChangesOnlyMetadata(JsonObject document, JsonObject? old) =>
        old is not null && old.Count == document.Count
        && document.All(member => member.Key == "metadata" || JsonNode.DeepEquals(member.Value, old[member.Key]));

    private void Walk(RuleTree tree, JsonNode value, Change change)
    {
        if (!tree.Rules.IsEmpty) CheckRules(tree, value, change);
        if (value is JsonObject members && (tree.AdditionalProperties is not null || tree.Fields.Count > 0))
        {
            foreach (var (name, member) in members)
            {
                var field = tree.Fields.GetValueOrDefault(name);
                if ((field ?? tree.AdditionalProperties) is not { } inner || member is null || _budget.IsExhausted)
                {
                    continue;
                }

                if (field is null) _path.PushKey(name);
                else _path.Push(name);
                Walk(inner, member, new(member, (change.Old as JsonObject)?[name], change));
                _path.Pop();
            }
        }

        if (value is not JsonArray items || tree.Items is not { } element) return;
        var keys = tree.Type.ListKeys;
        var before = StructuralValidation.ByKey(change.Old, keys);
        for (var i = 0; i < items.Count && !_budget.IsExhausted; i++)
        {
            if (items[i] is not { } item) continue;
            var old = item is JsonObject keyed && before.Count > 0
                ? before.GetValueOrDefault(StructuralValidation.KeyOf(keyed, keys))
                : null;
            _path.Push(i);
            Walk(element, item, new(item, old, change));
            _path.Pop();
        }
    }

    private void CheckRules(RuleTree tree, JsonNode value, Change change)
    {
        var self = JsonValues.Read(value, tree.Type);
        var old = change.Old is null ? null : JsonValues.Read(change.Old, tree.Type);
        foreach (var rule in tree.Rules)
        {
            // Charge for skipped and constant rules too, since there may be thousands on every list item.
            if (!_budget.Spend(1)) return;
            if ((rule.RequiresOldSelf && old is null) || rule.Check(self, old, _budget) is not { } problem) continue;
            _budget.Spend(FailureStepCount + (problem.Length / 10));
            // Ratcheting: an unchanged value may keep violating a rule. Transition rules always apply.
            if (!rule.UsesOldSelf && change.IsUnchanged) continue;
            var place = (_path + rule.RelativePath).TrimStart('.');
            // Kubernetes' field path for the root object.
            if (place.Length == 0) place = "<nil>";
            rule.Report(errors, place, $"\"{tree.TypeName}\"", problem);
            if (!_budget.IsExhausted) continue;
            _exhaustedAt = (place, tree.TypeName);
            return;
        }
    }

    /// <summary>A value paired with its old value.</summary>
    /// <param name="Old">Null if there is no old value or it cannot be correlated.</param>
    private sealed record Change(JsonNode Value, JsonNode? Old, Change? Parent)
    {
        private bool? _isUnchanged;

        /// <summary>Whether the value is unchanged. An uncorrelated value is unchanged if its parent is.</summary>
        public bool IsUnchanged => _isUnchanged ??= Old is null ? Parent?.IsUnchanged == true
            : JsonNode.DeepEquals(Value, Old);
    }
}
