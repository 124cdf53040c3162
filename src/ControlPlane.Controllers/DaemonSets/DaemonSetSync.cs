using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;
using ControlPlane.Controllers.Ownership;
using ControlPlane.Controllers.Pods;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Constraints;
using ControlPlane.Scheduling.Constraints;

namespace ControlPlane.Controllers.DaemonSets;

/// <summary>
/// One sync of a DaemonSet: compares each node's pods with the desired state and plans the next steps.
/// </summary>
internal sealed class DaemonSetSync
{
    private readonly Plan _plan;
    private readonly DaemonSet _set;
    private readonly World _world;
    private readonly string _hash;
    private readonly IReadOnlyList<Pod> _pods;
    private readonly List<DaemonNode> _nodes;
    private readonly int _unavailableMax;
    private readonly int _surgeMax;
    private readonly List<string> _nodesNeedingPods = [];

    /// <param name="hash">The hash of the current template.</param>
    /// <param name="pods">All pods of the set, including terminating ones.</param>
    public DaemonSetSync(Plan plan, DaemonSet set, World world, string hash, IReadOnlyList<Pod> pods)
    {
        _plan = plan;
        _set = set;
        _world = world;
        _hash = hash;
        _pods = pods;
        var spec = set.Spec.Template.Spec;
        var constraints = PodConstraints.Of(spec with { Tolerations = [.. DaemonPods.TolerationsOf(spec)] });
        var podsOfNode = pods.Where(pod => DaemonPods.NodeOf(pod) is not null).ToLookup(pod => DaemonPods.NodeOf(pod)!);
        _nodes =
            [.. world.All<Node>().Select(node => EvaluateNode(node, constraints, [.. podsOfNode[node.Metadata.Name]]))];
        (_unavailableMax, _surgeMax) = LimitsOf(set, _nodes.Count(daemonNode => daemonNode.ShouldRun));
    }

    public void Decide()
    {
        foreach (var daemonNode in _nodes) SyncNode(daemonNode);
        if (_set.Spec.UpdateStrategy.Type != "OnDelete")
        {
            if (_surgeMax > 0) UpdateBySurge();
            else UpdateByReplacement();
        }

        Create();
    }

    private DaemonNode EvaluateNode(Node node, PlacementConstraints constraints, List<Pod> pods)
    {
        var facts = NodeConverter.FactsOf(node);
        // NoSchedule taints do not evict a daemon pod that is already running.
        var evicting = facts with
        {
            IsUnschedulable = false,
            Taints = [.. facts.Taints.Where(taint => taint.Effect == TaintEffect.NoExecute)],
        };
        var matchesNodeName = _set.Spec.Template.Spec.NodeName is not { Length: > 0 } name || name == facts.Name;
        var shouldRun = matchesNodeName && constraints.RejectionReason(facts) is null;
        var mayStay = matchesNodeName && constraints.RejectionReason(evicting) is null;
        var isUnreachable = node.Status.Conditions.Find("Ready")?.Status == "Unknown";
        return new(facts.Name, shouldRun, mayStay, pods) { IsUnreachable = isUnreachable };
    }

    // Replaces failed pods, and deletes surplus pods and pods on nodes that are no longer eligible.
    private void SyncNode(DaemonNode daemonNode)
    {
        if (daemonNode.ShouldRun && daemonNode.Pods.Count == 0) _nodesNeedingPods.Add(daemonNode.Node);
        foreach (var failed in daemonNode.Pods.Where(
            pod => pod is { IsFinished: true, Metadata.IsBeingDeleted: false }))
        {
            Replace(failed, daemonNode.Node);
        }

        // During a surge, keep one updated pod and one old pod.
        var alive = daemonNode.Alive;
        IEnumerable<Pod> staying = [];
        if (daemonNode.MayStay)
        {
            staying = _surgeMax == 0 ? Oldest(alive)
                : [.. Oldest(alive.Where(IsUpdated)), .. Oldest(alive.Where(pod => !IsUpdated(pod)))];
        }

        var kept = staying.Select(pod => pod.Metadata.Uid).ToHashSet();
        foreach (var pod in alive.Where(pod => !kept.Contains(pod.Metadata.Uid))) Delete(pod);
    }

    private void Replace(Pod failed, string node)
    {
        _plan.Event(_set, "Warning", "FailedDaemonPod",
            $"Found failed daemon pod {failed.Metadata.Namespace}/{failed.Metadata.Name} on node {node}, will "
                + "try to kill it");
        Delete(failed);
    }

    // Deletes unavailable old pods immediately, and available ones up to maxUnavailable.
    private void UpdateByReplacement()
    {
        var missing = _nodes.Count(daemonNode => daemonNode.ShouldRun && !daemonNode.Alive.Exists(IsAvailable));
        foreach (var daemonNode in _nodes.Where(daemonNode => daemonNode.ShouldRun))
        {
            if (daemonNode.Alive is not [var only] || IsUpdated(only)) continue;
            if (!IsAvailable(only)) Delete(only);
            else if (missing < _unavailableMax)
            {
                Delete(only);
                missing++;
            }
        }
    }

    // Creates the new pod first and deletes the old one once the new one is available.
    private void UpdateBySurge()
    {
        // Unlike in Kubernetes, a pod that cannot start on an unreachable node does not hold up the other nodes.
        var surging = _nodes.Where(daemonNode => !daemonNode.IsUnreachable).Count(
            daemonNode => daemonNode.Alive.Exists(IsUpdated) && daemonNode.Alive.Exists(pod => !IsUpdated(pod))
            && !daemonNode.Alive.Exists(pod => IsUpdated(pod) && IsAvailable(pod)));
        foreach (var daemonNode in _nodes.Where(daemonNode => daemonNode.ShouldRun))
        {
            var old = daemonNode.Alive.Find(pod => !IsUpdated(pod));
            if (old is null) continue;
            var next = daemonNode.Alive.Find(IsUpdated);
            if (next is not null)
            {
                if (IsAvailable(next)) Delete(old);
            }
            else if (!IsAvailable(old) || surging < _surgeMax)
            {
                if (IsAvailable(old)) surging++;
                _nodesNeedingPods.Add(daemonNode.Node);
            }
        }
    }

    private void Create()
    {
        if (_nodesNeedingPods.Count == 0 || !_world.MayCreate) return;
        // A replacement is created after its predecessor is gone, and must not reuse its name. The status has changed
        // by then, so the resourceVersion gives it another. Creates are conditional on that version: a stale leader
        // cannot add a second pod under a different name.
        var names = PodNames.For(_set.Metadata.Name, $"{_set.Metadata.Uid}/{_set.Metadata.ResourceVersion}", null)
            .FreeIn(_world, _set, _pods);
        foreach (var (node, name) in _nodesNeedingPods.Zip(names))
        {
            _plan.CreateFor(_set, Pod.Resource, () => DaemonPods.DocumentOf(_set, name, node, _hash),
                Plan.EventOnCreate(_set, "Normal", "SuccessfulCreate", $"Created pod: {name}"));
        }
    }

    private void Delete(Pod pod) =>
        _plan.DeleteIndependently(pod).RecordDeletion(_set, pod, $"Deleted pod: {pod.Metadata.Name}");

    public void UpdateStatus()
    {
        var wanted = _nodes.Where(daemonNode => daemonNode.ShouldRun).ToList();
        var available = wanted.Count(daemonNode => Oldest(daemonNode.Alive).Any(IsAvailable));
        _plan.SetStatus(_set, _set with
        {
            Status = _set.Status with
            {
                DesiredNumberScheduled = wanted.Count,
                CurrentNumberScheduled = wanted.Count(daemonNode => daemonNode.Pods.Count > 0),
                NumberMisscheduled = _nodes.Count(daemonNode => !daemonNode.ShouldRun && daemonNode.Pods.Count > 0),
                NumberReady = wanted.Count(daemonNode => Oldest(daemonNode.Alive).Any(pod => pod.IsReady)),
                UpdatedNumberScheduled = wanted.Count(daemonNode => Oldest(daemonNode.Alive).Any(IsUpdated)),
                NumberAvailable = available,
                NumberUnavailable = wanted.Count - available,
                ObservedGeneration = _set.Metadata.Generation,
            },
        });
    }

    private bool IsUpdated(Pod pod) => DaemonPods.HashOf(pod) == _hash;

    private bool IsAvailable(Pod pod) =>
        Readiness.IsAvailable(pod, _set.Spec.MinReadySeconds, _world.Now, _plan);

    // Returns the oldest pod, or an empty sequence.
    private static IEnumerable<Pod> Oldest(IEnumerable<Pod> pods) => pods
        .OrderBy(pod => pod.Metadata.CreationTimestamp)
            .ThenBy(pod => pod.Metadata.Name, StringComparer.Ordinal).Take(1);

    private static (int Unavailable, int Surge) LimitsOf(DaemonSet set, int wantedCount)
    {
        var limits = set.Spec.UpdateStrategy.RollingUpdate;
        var surge = (limits?.MaxSurge ?? 0).CountOf(wantedCount, roundsUp: true);
        var unavailable = (limits?.MaxUnavailable ?? 1).CountOf(wantedCount, roundsUp: true);
        // If both were zero, the rollout could never progress.
        return (surge == 0 && unavailable == 0 ? 1 : unavailable, surge);
    }

    /// <summary>The state of one node with respect to the DaemonSet.</summary>
    /// <param name="ShouldRun">Whether a pod should be scheduled on the node.</param>
    /// <param name="MayStay">Whether an existing pod may keep running.</param>
    /// <param name="Pods">The pods that target the node, including finished and terminating ones.</param>
    private sealed record DaemonNode(string Node, bool ShouldRun, bool MayStay, List<Pod> Pods)
    {
        public bool IsUnreachable { get; init; }

        public List<Pod> Alive { get; } = [.. Pods.Where(pod => pod.IsAlive)];
    }
}
