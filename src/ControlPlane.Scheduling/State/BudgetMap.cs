using System.Collections.Immutable;
using ControlPlane.Api.Kinds.PodDisruptionBudgets;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Scheduling.State;

/// <summary>An index for finding the disruption budgets of a pod. Not thread-safe.</summary>
internal sealed class BudgetMap
{
    // Keyed by namespace and one label that the budget's selector requires. The label is empty if there is none.
    private readonly Dictionary<(string Namespace, string Key, string Value), List<PodDisruptionBudget>> _budgets = [];

    /// <summary>Incremented on every change.</summary>
    public long Version { get; private set; }

    /// <summary>Applies a PodDisruptionBudget change.</summary>
    public void Apply(ClusterChange change)
    {
        Version++;
        if (change.Old?.As<PodDisruptionBudget>() is { } old && _budgets.TryGetValue(KeyOf(old), out var bucket))
        {
            bucket.RemoveAll(budget => budget.Metadata.Name == old.Metadata.Name);
            if (bucket.Count == 0) _budgets.Remove(KeyOf(old));
        }

        if (change.New?.As<PodDisruptionBudget>() is not { } current) return;
        if (!_budgets.TryGetValue(KeyOf(current), out bucket)) _budgets.Add(KeyOf(current), bucket = []);
        bucket.Add(current);
    }

    /// <summary>Returns the budgets that cover a pod.</summary>
    public IEnumerable<PodDisruptionBudget> Of(Pod pod)
    {
        if (_budgets.Count == 0) return [];
        var podNamespace = pod.Metadata.Namespace ?? "";
        var labels = pod.Metadata.Labels ?? ImmutableDictionary<string, string>.Empty;
        return labels.Select(label => (podNamespace, label.Key, label.Value)).Append((podNamespace, "", ""))
            .SelectMany(place => _budgets.GetValueOrDefault(place) ?? [])
            .Where(budget => budget.Covers(pod.Metadata.Labels));
    }

    private static (string Namespace, string Key, string Value) KeyOf(PodDisruptionBudget budget)
    {
        var label = budget.Spec.Selector?.MatchLabels?.OrderBy(label => label.Key, StringComparer.Ordinal)
            .FirstOrDefault() ?? default;
        return (budget.Metadata.Namespace ?? "", label.Key ?? "", label.Value ?? "");
    }
}
