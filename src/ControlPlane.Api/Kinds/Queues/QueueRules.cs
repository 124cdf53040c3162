using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Queues;

internal sealed class QueueRules() : KindRules(hasStatus: true, hasGeneration: true)
{
    private const int WeightMax = 10_000;
    private const int OvertakingMax = 100_000;

    // The name must fit in a namespace's label value.
    private const int NameLengthMax = 63;

    public override void Default(JsonObject document)
    {
        var spec = document.ObjectOrNew("spec");
        spec.Default("weight", 1);
        spec.Default("borrowing", true);
    }

    // The parent must exist and must not form a cycle.
    public override void Admit(JsonObject document, bool isNew, Surroundings others)
    {
        var name = document.Text("metadata", "name");
        var parent = document.Text("spec", "parent");
        // Skip an unchanged parent. It may have been deleted since, which must not block other updates.
        if (parent.Length == 0 || ParentOf(name) == parent) return;
        var errors = new FieldErrors();
        if (others.Find(Queue.Resource, null, parent) is null && parent != name)
        {
            errors.Invalid("spec.parent", $"\"{parent}\"", "there is no such queue; create it first");
        }

        var chain = new List<string> { name };
        for (var ancestor = parent; ancestor.Length > 0 && !errors.Any; ancestor = ParentOf(ancestor) ?? "")
        {
            chain.Add(ancestor);
            if (ancestor == name) errors.Invalid("spec.parent", $"\"{parent}\"",
                $"a queue cannot be its own ancestor: {string.Join(" → ", chain)}");
            // A cycle among the ancestors already existed and does not include this queue.
            else if (chain.IndexOf(ancestor) < chain.Count - 1) break;
        }

        if (errors.Any) throw ApiErrors.Invalid(Queue.Resource.Kind, name, errors);

        string? ParentOf(string queue) => others.Find(Queue.Resource, null, queue)?.Text("spec", "parent");
    }

    internal override void ValidateKind(JsonObject document, FieldErrors errors)
    {
        if (document.Text("metadata", "name").Length > NameLengthMax) errors.TooLong("metadata.name", NameLengthMax);
        var spec = document.Object("spec") ?? [];
        Checks.Between(spec, "weight", "spec", 1, WeightMax, errors);
        Checks.Between(spec, "overtaking", "spec", 0, OvertakingMax, errors);
        Checks.OneOf(spec, "tier", "spec", errors, "production", "standard", "preemptible");
        var guarantee = AmountsOf(spec, "guarantee", errors);
        var limit = AmountsOf(spec, "limit", errors);
        foreach (var (resource, amount) in guarantee)
        {
            if (!limit.TryGetValue(resource, out var most) || amount <= most) continue;
            errors.Invalid($"spec.guarantee[{resource}]", $"\"{amount}\"",
                $"must be at most the limit, which is {most}");
        }

        if (spec.Flag("borrowing") == false && guarantee.Count == 0)
        {
            errors.Required("spec.guarantee", "a queue with borrowing disabled can use only its guarantee");
        }
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
    [
        Cell.Name(document),
        Cell.OrNone(document.Text("spec", "parent")),
        document.TextOrNull("spec", "tier") ?? (document.Text("spec", "parent") == "" ? "standard" : "<inherited>"),
        document.Number("spec", "weight") ?? 1,
        Cell.OrNone(document.Text("status", "share")),
        Cell.OrNone(document.Text("status", "entitlement")),
        document.At("status", "used", "pods")?.ToString() ?? "0",
        document.At("status", "waiting", "pods")?.ToString() ?? "0",
        Cell.Age(document, now),
    ];

    private static SortedDictionary<string, Quantity> AmountsOf(JsonObject spec, string field, FieldErrors errors)
    {
        var amounts = new SortedDictionary<string, Quantity>(StringComparer.Ordinal);
        foreach (var (resource, value) in spec.Object(field) ?? [])
        {
            // Schema validation reports invalid quantities.
            if (value is null || !Quantity.TryParse(value.ToString(), out var amount)) continue;
            if (amount.IsNegative) errors.Invalid($"spec.{field}[{resource}]", Fields.Show(value),
                "must be greater than or equal to 0");
            else amounts.Add(resource, amount);
        }

        return amounts;
    }
}
