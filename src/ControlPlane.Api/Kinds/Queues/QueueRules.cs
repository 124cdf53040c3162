using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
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

    // The parent must not form a cycle.
    public override void Admit(JsonObject document, bool isNew, Surroundings others)
    {
        var name = document.Text("metadata", "name");
        var parent = document.Text("spec", "parent");
        // Skip an unchanged parent. It may have been deleted since, which must not block other updates.
        if (parent.Length == 0 || ParentOf(name) == parent) return;
        var spec = ObjectCheck.Of(document).ChildOrEmpty("spec");
        var chain = new List<string> { name };
        for (var ancestor = parent; ancestor.Length > 0 && !spec.HasErrors; ancestor = ParentOf(ancestor) ?? "")
        {
            chain.Add(ancestor);
            if (ancestor == name) spec.Invalid("parent",
                $"a queue cannot be its own ancestor: {string.Join(" → ", chain)}");
            // A cycle among the ancestors already existed and does not include this queue.
            else if (chain.IndexOf(ancestor) < chain.Count - 1) break;
        }

        spec.ThrowIfInvalid(Queue.Resource.Kind, name);

        string? ParentOf(string queue) => others.Find(Queue.Resource, null, queue)?.Text("spec", "parent");
    }

    // The scheduler reports whether the ancestors exist.
    internal override void DeriveConditions(JsonObject document, JsonObject? existing)
    {
        var parent = document.Text("spec", "parent");
        if (parent.Length > 0 && parent != existing.Text("spec", "parent")) ReadyConditions.SetPending(document);
    }

    internal override void Check(ObjectCheck document)
    {
        document.Child("metadata")?.AtMost("name", NameLengthMax);
        var spec = document.ChildOrEmpty("spec");
        spec.Between("weight", 1, WeightMax);
        spec.Between("overtaking", 0, OvertakingMax);
        spec.OneOf("order", "turns", "age");
        spec.OneOf("tier", "production", "standard", "preemptible");
        if (spec.Child("runTime") is { } runTime) CheckRunTime(runTime);
        var guarantee = AmountsOf(spec, "guarantee");
        var limit = AmountsOf(spec, "limit");
        foreach (var (resource, amount) in guarantee)
        {
            if (!limit.TryGetValue(resource, out var most) || amount <= most) continue;
            spec.Invalid(("guarantee", resource), $"must be at most the limit, which is {most}");
        }

        if (spec.Value.Flag("borrowing") == false && guarantee.Count == 0)
        {
            spec.Required("guarantee", "a queue with borrowing disabled can use only its guarantee");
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

    private static void CheckRunTime(ObjectCheck runTime)
    {
        if (SecondsOf("default") > SecondsOf("max"))
        {
            runTime.Invalid("default", $"must be at most max, which is {runTime.Text("max")}");
        }

        long? SecondsOf(string field)
        {
            if (runTime.Value.TextOrNull(field) is not { } duration) return null;
            var seconds = RunTimeLimits.SecondsOf(duration);
            if (seconds is null) runTime.Invalid(field, "must be a duration from 1s to 365d, such as 90m, 4h or 2d");
            return seconds;
        }
    }

    private static SortedDictionary<string, Quantity> AmountsOf(ObjectCheck spec, string field)
    {
        var amounts = new SortedDictionary<string, Quantity>(StringComparer.Ordinal);
        foreach (var (resource, value) in spec.Value.Object(field) ?? [])
        {
            // Schema validation reports invalid quantities.
            if (value is null || !Quantity.TryParse(value.ToString(), out var amount)) continue;
            if (amount.IsNegative) spec.Invalid((field, resource), "must be greater than or equal to 0");
            else amounts.Add(resource, amount);
        }

        return amounts;
    }
}
