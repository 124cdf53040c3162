using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Queues;
using ControlPlane.Scheduling.Constraints;

namespace ControlPlane.Scheduling.State;

/// <summary>Maps pods to queues, based on the cluster's Queues and the labels of its Namespaces.</summary>
internal sealed class QueueMap
{
    private readonly NodeTable _nodes;
    private readonly SortedDictionary<string, QueueSpec> _specs = new(StringComparer.Ordinal);

    private readonly Dictionary<string, string> _queueNameOf = new(StringComparer.Ordinal);
    private readonly Dictionary<string, PodQueue> _queues = new(StringComparer.Ordinal);

    // Namespaces whose pods were observed first. The two kinds use separate watches.
    private readonly HashSet<string> _missing = new(StringComparer.Ordinal);
    private bool _isStale;

    public QueueMap(NodeTable nodes)
    {
        _nodes = nodes;
        Tree = NewTree();
    }

    public QueueTree Tree { get; private set; }

    /// <summary>The names of the queues that name a parent.</summary>
    public IEnumerable<string> Children =>
        _specs.Where(queue => !string.IsNullOrEmpty(queue.Value.Parent)).Select(queue => queue.Key);

    /// <summary>The queues that have or had pods.</summary>
    public IReadOnlyCollection<PodQueue> All => _queues.Values;

    /// <summary>
    /// Returns the queue for a namespace's pods. Until the namespace is observed, returns an unnamed queue with no tree
    /// node, because a pod scheduled in the meantime could exceed its real queue's limit.
    /// </summary>
    public PodQueue Of(string @namespace)
    {
        if (!_queueNameOf.TryGetValue(@namespace, out var name))
        {
            _missing.Add(@namespace);
            name = "";
        }

        if (_queues.TryGetValue(name, out var queue)) return queue;
        return _queues[name] = new(name, Tree.Find(name))
        {
            OvertakingMax = _specs.GetValueOrDefault(name)?.Overtaking ?? 0,
            Turns = new SubmitterTurns(Tree, isEnabled: _specs.GetValueOrDefault(name)?.Order != "age"),
            RunTimeMaxSeconds = RunTimeLimits.Of(name, one => _specs.GetValueOrDefault(one)).MaxSeconds,
        };
    }

    /// <summary>Returns the missing ancestor for which a queue's pods wait, or null.</summary>
    public string? AwaitedBy(string queue) => QueueAncestry.MissingAbove(queue, name => _specs.GetValueOrDefault(name));

    /// <summary>Returns whether a namespace is under a guarantee that the other namespace is outside of.</summary>
    public bool HasGuaranteeAgainst(string @namespace, string other)
    {
        return NodeOf(@namespace)?.NearestGuaranteed?.Contains(NodeOf(other)) == false;

        QueueNode? NodeOf(string name) => _queueNameOf.TryGetValue(name, out var known) ? Tree.Find(known) : null;
    }

    /// <summary>Applies a change to a Queue or Namespace.</summary>
    public void Apply(ClusterChange change)
    {
        var name = change.Latest.Name;
        if (change.Latest.Resource.Kind == Queue.Resource.Kind)
        {
            // The status changes constantly and does not affect the tree.
            if (change is { Old: { } old, New: { } renewed }
                && old.As<Queue>().Metadata.Generation == renewed.As<Queue>().Metadata.Generation
                && old.Uid == renewed.Uid)
            {
                return;
            }

            if (change.IsDeleted) _specs.Remove(name);
            else _specs[name] = change.Latest.As<Queue>().Spec;
            _isStale = true;
            return;
        }

        if (change.New is not { } namespaceObject)
        {
            // Its pods were deleted first.
            _queueNameOf.Remove(name);
            return;
        }

        var queue = namespaceObject.As<Namespace>().Metadata.Labels?.GetValueOrDefault(Queue.NamespaceLabel);
        if (string.IsNullOrEmpty(queue)) queue = Queue.DefaultName;
        var before = _queueNameOf.GetValueOrDefault(name);
        _queueNameOf[name] = queue;
        _isStale |= _missing.Remove(name) || (before is not null && before != queue);
    }

    /// <summary>Reassigns pods to queues if queues or namespaces have changed.</summary>
    /// <param name="pods">All tracked pods.</param>
    public void Refresh(IReadOnlyCollection<ScheduledPod> pods)
    {
        if (!_isStale) return;
        _isStale = false;
        var past = Tree.Past;
        Tree = NewTree();
        _queues.Clear();
        _missing.Clear();
        foreach (var pod in pods)
        {
            pod.Queue = Of(pod.Pod.Namespace!);
            if (pod.Phase == SchedulingPhase.Waiting)
            {
                pod.Queue.Add(pod);
                continue;
            }

            pod.Queue.AddAssigned(pod);
            if (pod.Queue.Node is { } node) Tree.Allocate(node, pod.Class.Requests);
        }

        Tree.Past.CopyFrom(past);
    }

    private QueueTree NewTree()
    {
        var terms = _specs.Where(queue => AwaitedBy(queue.Key) is null)
            .Select(queue => TermsOf(queue.Key, queue.Value)).ToList();
        if (!_specs.ContainsKey(Queue.DefaultName)) terms.Add(new(Queue.DefaultName));
        return new(_nodes, terms);
    }

    private QueueSettings TermsOf(string name, QueueSpec spec)
    {
        var guarantee = AmountsOf(spec.Guarantee);
        var limit = AmountsOf(spec.Limit);
        if (spec.Borrowing == false)
        {
            limit = [.. guarantee, .. limit.Where(amount => guarantee.All(floor => floor.Resource != amount.Resource))];
        }

        return new(name, spec.Parent)
        {
            Weight = Math.Max(1, spec.Weight ?? 1),
            Tier = spec.Tier switch
            {
                "production" => QueueTier.Production,
                "standard" => QueueTier.Standard,
                "preemptible" => QueueTier.Preemptible,
                _ => null,
            },
            Guarantee = guarantee,
            Limit = limit,
            UsesRevocable = spec.Revocable != false && spec.Borrowing != false,
        };
    }

    private ImmutableArray<ResourceAmount> AmountsOf(IReadOnlyDictionary<string, string>? quantities) =>
        [.. PodDemand.Read(quantities).Select(amount =>
            new ResourceAmount(_nodes.ResourceId(amount.Key), amount.Value))];
}
