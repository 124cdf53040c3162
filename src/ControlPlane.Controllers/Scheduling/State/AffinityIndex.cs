using System.Collections.Immutable;
using System.Text;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Scheduling.Constraints;
using ControlPlane.Scheduler.Affinity;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Constraints;

namespace ControlPlane.Controllers.Scheduling.State;

/// <summary>
/// Translates inter-pod affinity and topology spread constraints, and tracks the pods that each one selects. Not
/// thread-safe.
/// </summary>
internal sealed class AffinityIndex(NodeTable nodes)
{
    private readonly Dictionary<string, PodSelection> _selections = new(StringComparer.Ordinal);

    // Selections indexed by one required label, to avoid testing a pod against all of them. Those without one are in
    // _others.
    private readonly Dictionary<(string Key, string Value), List<PodSelection>> _byLabel = [];
    private readonly List<PodSelection> _others = [];
    private readonly Dictionary<string, IReadOnlyDictionary<string, string>?> _namespaces = new(StringComparer.Ordinal);

    private readonly HashSet<PodSelection> _changed = [];
    private readonly HashSet<string> _changedNamespaces = new(StringComparer.Ordinal);

    // The results of IsExempt that classes depend on.
    private readonly Dictionary<(string Namespace, string Holder), bool> _exemptions = [];
    private int _referrerCount;

    /// <summary>The number of distinct selections and references to them, including unused ones.</summary>
    public int Count => _selections.Count + _referrerCount;

    /// <summary>
    /// Returns whether the pods of the first namespace ignore the required anti-affinity of those of the second.
    /// </summary>
    public Func<string, string, bool> IsExempt { get; set; } = (_, _) => false;

    /// <summary>Whether earlier results of <see cref="Of"/> may be stale.</summary>
    public bool HasChanged => _changed.Count > 0 || _changedNamespaces.Count > 0;

    /// <summary>Applies a Namespace change.</summary>
    public void Apply(CacheChange change)
    {
        var name = change.Latest.Name;
        var labels = change.New?.As<Namespace>().Metadata.Labels;
        if (change.IsDeleted) _namespaces.Remove(name);
        else _namespaces[name] = labels;
        if (_selections.Values.Any(selection => selection.Terms.Any(term => term.HasNamespaceSelector)))
        {
            _changedNamespaces.Add(name);
        }
    }

    /// <summary>Clears all selections. Every pod must then be reclassified.</summary>
    public void Clear()
    {
        _selections.Clear();
        _byLabel.Clear();
        _others.Clear();
        _changed.Clear();
        _exemptions.Clear();
        _referrerCount = 0;
    }

    /// <summary>Marks the namespaces for which <see cref="IsExempt"/> has changed.</summary>
    public void RefreshExemptions()
    {
        foreach (var (pair, wasExempt) in _exemptions)
        {
            if (IsExempt(pair.Namespace, pair.Holder) == wasExempt) continue;
            _exemptions.Remove(pair);
            _changedNamespaces.Add(pair.Namespace);
        }
    }

    /// <summary>
    /// Returns the given pods that are affected by changes since the last call, and resets the changes.
    /// </summary>
    public List<ScheduledPod> DrainAffected(IEnumerable<ScheduledPod> pods)
    {
        var affected = pods.Where(pod => _changedNamespaces.Contains(pod.Pod.Namespace!)
            || (_changed.Count > 0 && SelectionsOf(pod.Pod.As<Pod>()).Any(_changed.Contains))).ToList();
        _changed.Clear();
        _changedNamespaces.Clear();
        return affected;
    }

    /// <summary>Returns a pod's affinity and spread constraints.</summary>
    /// <param name="constraints">The pod's node constraints.</param>
    /// <param name="gang">The pod's gang, or null.</param>
    /// <param name="key">Receives a key that is equal for pods with the same result.</param>
    public AffinityProfile Of(Pod pod, PlacementConstraints constraints, Gang? gang, out string key)
    {
        var text = new StringBuilder();
        var @namespace = pod.Metadata.Namespace ?? "";
        var sets = ImmutableArray.CreateBuilder<PodSet>();
        var rules = ImmutableArray.CreateBuilder<InterPodRule>();
        var preferences = ImmutableArray.CreateBuilder<PodPreference>();
        var spreads = ImmutableArray.CreateBuilder<SpreadPreference>();
        for (; gang is not null; gang = gang.Parent)
        {
            if (gang.Together is not { } together) continue;
            sets.Add(together.Pods);
            rules.Add(together);
            text.Append("\ntogether ").Append(together.Name);
        }

        AddSpreads();
        if (pod.Spec.Affinity?.PodAffinity is { } affinity) AddAffinity(affinity);
        if (pod.Spec.Affinity?.PodAntiAffinity is { } antiAffinity) AddAntiAffinity(antiAffinity);
        if (_selections.Count > 0) AddOthers();
        key = text.ToString();
        var nodePreferences = NodePreferencesOf(pod);
        return key.Length == 0 && nodePreferences.IsEmpty ? AffinityProfile.None : new()
        {
            Sets = [.. sets.Distinct()],
            Rules = rules.ToImmutable(),
            NodePreferences = nodePreferences,
            PodPreferences = preferences.ToImmutable(),
            SpreadPreferences = spreads.ToImmutable(),
        };

        void AddSpreads()
        {
            foreach (var spread in pod.Spec.TopologySpreadConstraints)
            {
                var selection = Find([PodTerm.Of(spread, pod)], isForSpread: true);
                var topology = nodes.TopologyOf(spread.TopologyKey);
                var honorsSelector = spread.NodeAffinityPolicy != "Ignore";
                var honorsTaints = spread.NodeTaintsPolicy == "Honor";
                var counted = new NodeFilter(nodes, node => constraints.HasSpreadLabels(node)
                    && (!honorsSelector || constraints.IsSelected(node))
                    && (!honorsTaints || constraints.ToleratesAll(node)));
                var isHard = spread.WhenUnsatisfiable == "DoNotSchedule";
                text.Append($"\nspread {selection.Number} {spread.TopologyKey} {honorsSelector} {honorsTaints}");
                if (isHard)
                {
                    text.Append($" {spread.MaxSkew} {spread.MinDomains}");
                    rules.Add(new SpreadRule(selection.Pods, topology, counted,
                        spread.MaxSkew, spread.MinDomains ?? 1, selection.Selects(pod, LabelsOf)));
                }
                else
                {
                    spreads.Add(new(selection.Pods, topology, counted));
                }
            }
        }

        void AddAffinity(PodAffinity podAffinity)
        {
            var required = podAffinity.RequiredDuringSchedulingIgnoredDuringExecution;
            if (!required.IsEmpty)
            {
                // A single pod must match all terms, regardless of their topology keys.
                var selection = Find([.. required.Select(term => PodTerm.Of(term, pod))], isForSpread: false);
                var isMember = selection.Selects(pod, LabelsOf);
                text.Append($"\nnear {selection.Number} {isMember}");
                foreach (var term in required)
                {
                    text.Append(' ').Append(term.TopologyKey);
                    rules.Add(new AffinityRule(selection.Pods, nodes.TopologyOf(term.TopologyKey), isMember));
                    // Required affinity is symmetric: the selected pods prefer to be near this one.
                    Register(term, weight: 1);
                }
            }

            foreach (var preference in podAffinity.PreferredDuringSchedulingIgnoredDuringExecution) AddPreference(
                preference, preference.Weight);
        }

        void AddAntiAffinity(PodAffinity podAffinity)
        {
            foreach (var term in podAffinity.RequiredDuringSchedulingIgnoredDuringExecution)
            {
                var selection = Register(term, weight: 0);
                rules.Add(new AntiAffinityRule(
                    selection.Pods, nodes.TopologyOf(term.TopologyKey), isFromExistingPods: false));
            }

            foreach (var preference in podAffinity.PreferredDuringSchedulingIgnoredDuringExecution) AddPreference(
                preference, -preference.Weight);
        }

        void AddPreference(WeightedPodAffinityTerm preference, int weight)
        {
            var selection = Register(preference.PodAffinityTerm, weight);
            preferences.Add(new(selection.Pods, nodes.TopologyOf(preference.PodAffinityTerm.TopologyKey), weight));
        }

        // Registers the term with the pods that it selects.
        PodSelection Register(PodAffinityTerm term, int weight)
        {
            var selection = Find([PodTerm.Of(term, pod)], isForSpread: false);
            sets.Add(selection.HoldersOf(new(@namespace, nodes.TopologyOf(term.TopologyKey), weight), out var isNew));
            text.Append($"\nasks {selection.Number} {@namespace} {term.TopologyKey} {weight}");
            if (!isNew) return selection;
            _changed.Add(selection);
            _referrerCount++;
            return selection;
        }

        void AddOthers()
        {
            foreach (var selection in SelectionsOf(pod))
            {
                // Terms are only ever added, so their count identifies the set that applies to the pod.
                text.Append($"\nis {selection.Number} {selection.Referrers.Count}");
                sets.Add(selection.Pods);
                foreach (var ((holder, topology, weight), holders) in selection.Referrers)
                {
                    if (weight != 0) preferences.Add(new(holders, topology, weight));
                    else if (Ignores(@namespace, holder)) text.Append(" but ").Append(holder);
                    else rules.Add(new AntiAffinityRule(holders, topology, isFromExistingPods: true));
                }
            }
        }
    }

    private bool Ignores(string @namespace, string holder)
    {
        if (@namespace == holder) return false;
        if (_exemptions.TryGetValue((@namespace, holder), out var known)) return known;
        return _exemptions[(@namespace, holder)] = IsExempt(@namespace, holder);
    }

    private ImmutableArray<NodePreference> NodePreferencesOf(Pod pod) =>
        [.. (pod.Spec.Affinity?.NodeAffinity?.PreferredDuringSchedulingIgnoredDuringExecution ?? [])
            .Select(preference => (Term: PodConstraints.TermOf(preference.Preference), preference.Weight))
            .Select(preference => new NodePreference(new(nodes, preference.Term.Matches), preference.Weight))];

    private PodSelection Find(ImmutableArray<PodTerm> terms, bool isForSpread)
    {
        var key = PodSelection.KeyOf(terms, isForSpread);
        if (_selections.TryGetValue(key, out var selection)) return selection;
        selection = new(_selections.Count, terms, isForSpread);
        _selections.Add(key, selection);
        _changed.Add(selection);
        if (terms.Select(term => term.Label).FirstOrDefault(label => label is not null) is { } known)
        {
            if (!_byLabel.TryGetValue(known, out var bucket)) _byLabel.Add(known, bucket = []);
            bucket.Add(selection);
        }
        else
        {
            _others.Add(selection);
        }

        return selection;
    }

    private IEnumerable<PodSelection> SelectionsOf(Pod pod)
    {
        var candidates = (pod.Metadata.Labels ?? ImmutableDictionary<string, string>.Empty)
            .SelectMany(label => _byLabel.GetValueOrDefault((label.Key, label.Value)) ?? []);
        return candidates.Concat(_others).Where(selection => selection.Selects(pod, LabelsOf))
            .OrderBy(selection => selection.Number);
    }

    private IReadOnlyDictionary<string, string>? LabelsOf(string @namespace) =>
        _namespaces.GetValueOrDefault(@namespace);
}
