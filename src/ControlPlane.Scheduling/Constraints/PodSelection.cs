using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;
using ControlPlane.Placement.Affinity;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Scheduling.Constraints;

/// <summary>The pods selected by an affinity term or topology spread constraint.</summary>
/// <param name="number">A unique ID.</param>
/// <param name="terms">A pod is selected if it matches every term.</param>
/// <param name="isForSpread">Whether to exclude terminating pods.</param>
internal sealed class PodSelection(int number, ImmutableArray<PodTerm> terms, bool isForSpread)
{
    private readonly OrderedDictionary<Referrer, PodSet> _referrers = [];

    public int Number => number;

    public PodSet Pods { get; } = new();

    /// <summary>A label that every selected pod has, or null if the terms require none.</summary>
    public (string Key, string Value)? Label { get; set; }

    public ImmutableArray<PodTerm> Terms => terms;

    /// <summary>The pods that have an affinity or anti-affinity to the selected pods.</summary>
    public IReadOnlyList<KeyValuePair<Referrer, PodSet>> Referrers => _referrers;

    public static string KeyOf(IEnumerable<PodTerm> terms, bool isForSpread) =>
        $"{isForSpread}{string.Concat(terms.Select(term => term.Key))}";

    /// <param name="labelsOf">Returns the labels of a namespace.</param>
    public bool Selects(Pod pod, Func<string, IReadOnlyDictionary<string, string>?> labelsOf) =>
        !(isForSpread && pod.Metadata.IsBeingDeleted) && terms.All(term => term.Matches(pod, labelsOf));

    /// <summary>Returns the set of pods that refer to this selection in the given way.</summary>
    /// <param name="isNew">Whether the set was just created.</param>
    public PodSet HoldersOf(Referrer referrer, out bool isNew)
    {
        isNew = !_referrers.TryGetValue(referrer, out var known);
        return known ?? (_referrers[referrer] = new());
    }

    /// <param name="Namespace">The namespace of the referring pods.</param>
    /// <param name="Weight">
    /// Positive for affinity, negative for preferred anti-affinity, and zero for required anti-affinity.
    /// </param>
    internal readonly record struct Referrer(string Namespace, Topology Topology, int Weight);
}

/// <summary>A predicate on a pod's namespace and labels.</summary>
internal sealed class PodTerm
{
    private readonly ImmutableArray<string> _namespaces;
    private readonly LabelSelectorSpec? _namespaceSelector;
    private readonly LabelSelectorSpec? _labels;
    private readonly ImmutableArray<LabelSelectorRequirement> _more;

    private PodTerm(ImmutableArray<string> namespaces, LabelSelectorSpec? namespaceSelector, LabelSelectorSpec? labels,
        ImmutableArray<LabelSelectorRequirement> more)
    {
        _namespaces = namespaces;
        _namespaceSelector = namespaceSelector;
        _labels = labels;
        _more = more;
        var text = new StringBuilder("\n").AppendJoin(',', namespaces);
        if (namespaceSelector is not null) Append(" in ", namespaceSelector);
        if (labels is not null) Append(" with ", labels);
        foreach (var requirement in more)
        {
            text.Append(' ').Append(requirement.Key).Append(requirement.Operator).Append(requirement.Values[0]);
        }

        Key = text.ToString();

        void Append(string word, LabelSelectorSpec selector) =>
            text.Append(word).Append(JsonSerializer.Serialize(selector, LabelSelectorSpec.TypeInfo));
    }

    /// <summary>A key that is equal for equal terms.</summary>
    public string Key { get; }

    /// <summary>The labels that the selector requires of every matching pod.</summary>
    public IEnumerable<(string Key, string Value)> RequiredLabels()
    {
        if (_labels is null) yield break;
        foreach (var (key, value) in _labels.MatchLabels ?? ImmutableDictionary<string, string>.Empty)
        {
            yield return (key, value);
        }

        foreach (var requirement in _labels.MatchExpressions)
        {
            if (requirement is { Operator: "In", Values: [var only] })
            {
                yield return (requirement.Key, only);
            }
        }
    }

    public bool HasNamespaceSelector => _namespaceSelector is not null;

    /// <summary>Creates the term for a pod's affinity term.</summary>
    public static PodTerm Of(PodAffinityTerm term, Pod pod) => new(
        term.Namespaces.IsEmpty && term.NamespaceSelector is null
            ? [pod.Metadata.Namespace ?? ""]
            : [.. term.Namespaces.Order(StringComparer.Ordinal)],
        term.NamespaceSelector,
        term.LabelSelector,
        [.. OwnLabelRequirements(pod, term.MatchLabelKeys, "In"),
            .. OwnLabelRequirements(pod, term.MismatchLabelKeys, "NotIn")]);

    /// <summary>Creates the term for a pod's topology spread constraint.</summary>
    public static PodTerm Of(TopologySpreadConstraint spread, Pod pod) => new(
        [pod.Metadata.Namespace ?? ""], null, spread.LabelSelector,
        [.. OwnLabelRequirements(pod, spread.MatchLabelKeys, "In")]);

    public bool Matches(Pod pod, Func<string, IReadOnlyDictionary<string, string>?> labelsOf)
    {
        // An absent selector selects nothing, an empty one everything.
        if (_labels is null) return false;
        var podNamespace = pod.Metadata.Namespace ?? "";
        return (_namespaces.Contains(podNamespace) || _namespaceSelector?.Matches(labelsOf(podNamespace)) == true)
            && _labels.Matches(pod.Metadata.Labels)
            && _more.All(requirement => requirement.Matches(pod.Metadata.Labels));
    }

    // As in Kubernetes, keys that the pod itself lacks are ignored.
    private static IEnumerable<LabelSelectorRequirement> OwnLabelRequirements(
        Pod pod, ImmutableArray<string> keys, string op)
    {
        foreach (var key in keys)
        {
            if (pod.Metadata.Labels?.TryGetValue(key, out var value) == true) yield return new(key, op, [value]);
        }
    }
}
