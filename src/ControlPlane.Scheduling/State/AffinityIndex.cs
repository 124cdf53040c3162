using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Text;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Affinity;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Constraints;
using ControlPlane.Scheduling.Constraints;

namespace ControlPlane.Scheduling.State;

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
    private readonly DefaultSpread _replicas = new(nodes);

    // Apps with the same constraints share their filters, since a new one evaluates every node.
    private readonly ConditionalWeakTable<PlacementConstraints, Dictionary<(bool, bool), NodeFilter>> _counted = [];
    private int _referrerCount;

    /// <summary>The number of distinct selections and references to them, including unused ones.</summary>
    public int Count => _selections.Count + _referrerCount + _replicas.Count;

    /// <summary>
    /// Returns whether the pods of the first namespace ignore the required anti-affinity of those of the second.
    /// </summary>
    public Func<string, string, bool> IsExempt { get; set; } = (_, _) => false;

    /// <summary>Whether earlier results of <see cref="Of"/> may be stale.</summary>
    public bool HasChanged => _changed.Count > 0 || _changedNamespaces.Count > 0;

    /// <summary>Applies a Namespace change.</summary>
    public void Apply(ClusterChange change)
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
        _replicas.Clear();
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
    public List<ScheduledPod> DrainAffected(PodsByLabel pods)
    {
        var labels = _changed.Select(selection => selection.Label).ToHashSet();
        var candidates = _changedNamespaces.Count > 0 || labels.Contains(null)
            ? pods.All
            : labels.SelectMany(label => pods.With(label!.Value)).Distinct();
        var affected = candidates.Where(pod => _changedNamespaces.Contains(pod.Pod.Namespace!)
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
        var profile = new ProfileBuilder(this, nodes, pod, constraints);
        profile.AddGangs(gang);
        profile.AddSpreads();
        profile.AddReplicas();
        if (pod.Spec.Affinity?.PodAffinity is { } affinity) profile.AddAffinity(affinity);
        if (pod.Spec.Affinity?.PodAntiAffinity is { } antiAffinity) profile.AddAntiAffinity(antiAffinity);
        if (_selections.Count > 0) profile.AddTermsOfOtherPods();
        return profile.Build(NodePreferencesOf(pod), out key);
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

    private NodeFilter CountedNodes(PlacementConstraints constraints, bool honorsSelector, bool honorsTaints)
    {
        var filters = _counted.GetOrAdd(constraints, static _ => []);
        if (filters.TryGetValue((honorsSelector, honorsTaints), out var known)) return known;
        return filters[(honorsSelector, honorsTaints)] = new(nodes, node => constraints.HasSpreadLabels(node)
            && (!honorsSelector || constraints.IsSelected(node))
            && (!honorsTaints || constraints.ToleratesAll(node)));
    }

    private PodSelection Find(ImmutableArray<PodTerm> terms, bool isForSpread)
    {
        var key = PodSelection.KeyOf(terms, isForSpread);
        if (_selections.TryGetValue(key, out var selection)) return selection;
        selection = new(_selections.Count, terms, isForSpread);
        _selections.Add(key, selection);
        _changed.Add(selection);
        if (terms.SelectMany(term => term.RequiredLabels()).ToList() is [_, ..] labels)
        {
            // All releases of a chart share some of their labels, so use the rarest.
            var known = labels.MinBy(label => _byLabel.GetValueOrDefault(label)?.Count ?? 0);
            selection.Label = known;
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

    /// <summary>Collects the rules and preferences of one pod, and the key that identifies them.</summary>
    private sealed class ProfileBuilder(AffinityIndex index, NodeTable nodes, Pod pod, PlacementConstraints constraints)
    {
        private readonly StringBuilder _key = new();
        private readonly string _namespace = pod.Metadata.Namespace ?? "";
        private readonly ImmutableArray<PodSet>.Builder _sets = ImmutableArray.CreateBuilder<PodSet>();
        private readonly ImmutableArray<InterPodRule>.Builder _rules = ImmutableArray.CreateBuilder<InterPodRule>();
        private readonly ImmutableArray<PodPreference>.Builder _preferences =
            ImmutableArray.CreateBuilder<PodPreference>();
        private readonly ImmutableArray<SpreadPreference>.Builder _spreads =
            ImmutableArray.CreateBuilder<SpreadPreference>();
        private ReplicaSpread? _replicas;
        private bool _hasOwnPreferences;

        /// <summary>Adds the topology rules of a gang and of its ancestors.</summary>
        public void AddGangs(Gang? gang)
        {
            for (; gang is not null; gang = gang.Parent)
            {
                if (gang.Together is not { } together) continue;
                _sets.Add(together.Pods);
                _rules.Add(together);
                _key.Append("\ntogether ").Append(together.Name);
            }
        }

        public void AddSpreads()
        {
            foreach (var spread in pod.Spec.TopologySpreadConstraints)
            {
                var selection = index.Find([PodTerm.Of(spread, pod)], isForSpread: true);
                var topology = nodes.TopologyOf(spread.TopologyKey);
                var honorsSelector = spread.NodeAffinityPolicy != "Ignore";
                var honorsTaints = spread.NodeTaintsPolicy == "Honor";
                var counted = index.CountedNodes(constraints, honorsSelector, honorsTaints);
                var isHard = spread.WhenUnsatisfiable == "DoNotSchedule";
                _key.Append($"\nspread {selection.Number} {spread.TopologyKey} {honorsSelector} {honorsTaints}");
                if (isHard)
                {
                    _key.Append($" {spread.MaxSkew} {spread.MinDomains}");
                    _rules.Add(new SpreadRule(selection.Pods, topology, counted,
                        spread.MaxSkew, spread.MinDomains ?? 1, selection.Selects(pod, index.LabelsOf)));
                }
                else
                {
                    _spreads.Add(new(selection.Pods, topology, counted));
                }
            }
        }

        public void AddReplicas()
        {
            _replicas = index._replicas.Of(pod, out var owner);
            if (_replicas is null) return;
            _sets.Add(_replicas);
            _key.Append("\nreplica of ").Append(owner);
        }

        public void AddAffinity(PodAffinity podAffinity)
        {
            var required = podAffinity.RequiredDuringSchedulingIgnoredDuringExecution;
            if (!required.IsEmpty)
            {
                // A single pod must match all terms, regardless of their topology keys.
                var selection = index.Find([.. required.Select(term => PodTerm.Of(term, pod))], isForSpread: false);
                var isMember = selection.Selects(pod, index.LabelsOf);
                _key.Append($"\nnear {selection.Number} {isMember}");
                foreach (var term in required)
                {
                    _key.Append(' ').Append(term.TopologyKey);
                    _rules.Add(new AffinityRule(selection.Pods, nodes.TopologyOf(term.TopologyKey), isMember));
                    // Required affinity is symmetric: the selected pods prefer to be near this one.
                    Register(term, weight: 1);
                }
            }

            foreach (var preference in podAffinity.PreferredDuringSchedulingIgnoredDuringExecution)
            {
                AddPreference(preference, preference.Weight);
            }
        }

        public void AddAntiAffinity(PodAffinity podAffinity)
        {
            foreach (var term in podAffinity.RequiredDuringSchedulingIgnoredDuringExecution)
            {
                var selection = Register(term, weight: 0);
                _rules.Add(new AntiAffinityRule(
                    selection.Pods, nodes.TopologyOf(term.TopologyKey), isFromExistingPods: false));
            }

            foreach (var preference in podAffinity.PreferredDuringSchedulingIgnoredDuringExecution)
            {
                AddPreference(preference, -preference.Weight);
            }
        }

        public void AddTermsOfOtherPods()
        {
            foreach (var selection in index.SelectionsOf(pod))
            {
                // Terms are only ever added, so their count identifies the set that applies to the pod.
                _key.Append($"\nis {selection.Number} {selection.Referrers.Count}");
                _sets.Add(selection.Pods);
                foreach (var ((holder, topology, weight), holders) in selection.Referrers)
                {
                    if (weight != 0) _preferences.Add(new(holders, topology, weight));
                    else if (index.Ignores(_namespace, holder)) _key.Append(" but ").Append(holder);
                    else _rules.Add(new AntiAffinityRule(holders, topology, isFromExistingPods: true));
                }
            }
        }

        public AffinityProfile Build(ImmutableArray<NodePreference> nodePreferences, out string key)
        {
            key = _key.ToString();
            if (key.Length == 0 && nodePreferences.IsEmpty) return AffinityProfile.None;
            return new AffinityProfile
            {
                Sets = [.. _sets.Distinct()],
                Rules = _rules.ToImmutable(),
                NodePreferences = nodePreferences,
                PodPreferences = _preferences.ToImmutable(),
                SpreadPreferences = _spreads.ToImmutable(),
                Replicas = _replicas,
                HasOwnPreferences = _hasOwnPreferences || !nodePreferences.IsEmpty,
            };
        }

        private void AddPreference(WeightedPodAffinityTerm preference, int weight)
        {
            _hasOwnPreferences = true;
            var selection = Register(preference.PodAffinityTerm, weight);
            _preferences.Add(new(selection.Pods, nodes.TopologyOf(preference.PodAffinityTerm.TopologyKey), weight));
        }

        // Registers the term with the pods that it selects.
        private PodSelection Register(PodAffinityTerm term, int weight)
        {
            var selection = index.Find([PodTerm.Of(term, pod)], isForSpread: false);
            var topology = nodes.TopologyOf(term.TopologyKey);
            _sets.Add(selection.HoldersOf(new(_namespace, topology, weight), out var isNew));
            _key.Append($"\nasks {selection.Number} {_namespace} {term.TopologyKey} {weight}");
            if (!isNew) return selection;
            index._changed.Add(selection);
            index._referrerCount++;
            return selection;
        }
    }
}
