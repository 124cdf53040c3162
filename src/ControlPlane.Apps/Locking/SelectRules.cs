using System.Text.Json.Nodes;

namespace ControlPlane.Apps.Locking;

/// <summary>Keeps some of the rules of an Ingress that has both those of a release and those from before it.</summary>
/// <param name="Count">The number of rules. If it has changed, a user has edited them, and all stay.</param>
/// <param name="IfCommitted">The indexes of the rules to keep, in their new order.</param>
/// <param name="IfReverted">The same, for a release that is not committed.</param>
internal sealed record SelectRules(int Count, IReadOnlyList<int> IfCommitted, IReadOnlyList<int> IfReverted)
    : PendingAction(ActionName)
{
    private const string ActionName = "rules";

    /// <summary>Gives an Ingress both its own and the wanted rules, so that either outcome only removes some.</summary>
    /// <param name="ingress">Modified.</param>
    public static SelectRules Merge(JsonObject ingress, JsonObject wanted)
    {
        var old = ingress.Items("spec", "rules").ToList();
        var all = wanted.Items("spec", "rules").ToList();
        var committed = Enumerable.Range(0, all.Count).ToList();
        int IndexOf(JsonObject rule) => all.FindIndex(other => JsonNode.DeepEquals(rule, other));
        all.AddRange(old.FindAll(rule => IndexOf(rule) < 0));
        ingress.ObjectOrNew("spec")["rules"] = new JsonArray([.. all.Select(rule => rule.DeepClone())]);
        return new(all.Count, committed, old.ConvertAll(IndexOf));
    }

    /// <returns>Null if it is another action, or malformed.</returns>
    public static SelectRules? Parse(string name, string[] arguments)
    {
        if (name != ActionName || arguments is not [var countText, var committed, var reverted]) return null;
        return int.TryParse(countText, out var count) ? new(count, IndexesOf(committed), IndexesOf(reverted)) : null;

        static List<int> IndexesOf(string text) =>
            [.. text.Split(' ').Select(word => int.TryParse(word, out var index) ? index : (int?)null).OfType<int>()];
    }

    public override string[] FormatArguments() =>
        [$"{Count}", string.Join(' ', IfCommitted), string.Join(' ', IfReverted)];

    /// <returns>Null if the rules stay as they are.</returns>
    public JsonArray? RulesOf(JsonObject ingress, bool isCommitted)
    {
        var rules = ingress.Items("spec", "rules").ToList();
        if (rules.Count != Count) return null;
        var indexes = isCommitted ? IfCommitted : IfReverted;
        var kept = indexes.Distinct().Where(index => index >= 0 && index < Count);
        return new([.. kept.Select(index => rules[index].DeepClone())]);
    }
}
