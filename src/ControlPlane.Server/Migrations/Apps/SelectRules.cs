using System.Text.Json.Nodes;

namespace ControlPlane.Server.Migrations.Apps;

/// <summary>Keeps some of the rules of an Ingress that has both those of a release and those from before it.</summary>
/// <param name="Count">The number of rules. If it has changed, a user has edited them, and all stay.</param>
/// <param name="IfCommitted">The indexes of the rules to keep, in their new order.</param>
/// <param name="IfReverted">The same, for a release that is not committed.</param>
internal sealed record SelectRules(int Count, IReadOnlyList<int> IfCommitted, IReadOnlyList<int> IfReverted)
    : PendingAction(ActionName)
{
    private const string ActionName = "rules";

    /// <returns>Null if it is another action, or malformed.</returns>
    public static SelectRules? Parse(string name, string[] arguments)
    {
        if (name != ActionName || arguments is not [var countText, var committed, var reverted]) return null;
        return int.TryParse(countText, out var count) ? new(count, IndexesOf(committed), IndexesOf(reverted)) : null;

        static List<int> IndexesOf(string text) =>
            [.. text.Split(' ').Select(word => int.TryParse(word, out var index) ? index : (int?)null).OfType<int>()];
    }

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
