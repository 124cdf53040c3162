using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Runtime;

/// <summary>
/// The part of a <see cref="WriteHistory"/> that finds loops of creates. A sweep creates new names too, so a loop needs
/// a sign that the creates achieve nothing. Not thread-safe.
/// </summary>
internal sealed class CreateHistory
{
    // Far more than the steps in which a healthy reconciler settles.
    private const int RepeatsMax = 10, ChainLengthMax = 20;

    // Fewer, so that a StatefulSet's loop is described with the node's cause.
    private const int RejectionsMax = 8;

    // A sample of the names is enough, because a loop repeats all of them.
    private const int SampleSize = 16;

    private static readonly TimeSpan Window = TimeSpan.FromSeconds(30);

    private readonly Dictionary<ResourceKey, int> _countsByName = [];

    // A chain is a run of reconciles that all create, and that only the objects of those creates have triggered.
    private readonly HashSet<ResourceKey> _chain = [];
    private readonly HashSet<ResourceKey> _triggers = [];
    private int _chainLength, _rejectionCount;
    private bool _hasCreated, _isTriggered;
    private ResourceObject? _pendingFailure, _failure;
    private TimeSpan _windowStart;

    /// <summary>Whether a loop may have begun.</summary>
    public bool IsSuspect { get; private set; }

    /// <summary>Records a change of an object other than the reconciled one.</summary>
    public void OnChange(ResourceObject changed)
    {
        if (_triggers.Count <= SampleSize) _triggers.Add(changed.Key);
        if (changed.Resource != Pod.Resource) return;

        // This runs on the informer's task, for every version of a pod, so it does not parse.
        var content = changed.Content.Span;
        if (content.IndexOf("\"phase\":\"Failed\""u8) >= 0) _pendingFailure = changed;
        else if (content.IndexOf("\"phase\":\"Succeeded\""u8) >= 0) OnProgress();
    }

    public void Begin()
    {
        _failure = _pendingFailure ?? _failure;
        _pendingFailure = null;
        _isTriggered = _triggers.Count > 0;
        if (!_hasCreated || _triggers.Count > SampleSize || !_triggers.IsSubsetOf(_chain)) EndChain();
        _hasCreated = false;
        _triggers.Clear();
    }

    /// <summary>Records the writes of a reconcile, and returns the loop that they reveal, or null.</summary>
    public ReconcileLoop? End(ResourceKey own, IReadOnlyList<PlanWrite> changes, TimeSpan now)
    {
        if (now - _windowStart > Window)
        {
            _windowStart = now;
            ResetCounts();
        }

        return CountRejections(changes) ?? CountNames(changes) ?? CountChain(own, changes);
    }

    public void Reset()
    {
        ResetCounts();
        EndChain();
    }

    private ReconcileLoop? CountNames(IReadOnlyList<PlanWrite> changes)
    {
        foreach (var (key, _) in changes.Where(IsCreate))
        {
            var count = _countsByName.GetValueOrDefault(key) + 1;
            IsSuspect |= count > 1;
            if (count > 1 || _countsByName.Count < SampleSize) _countsByName[key] = count;
            if (count < RepeatsMax) continue;
            return ReconcileLoop.Of(key, $"keeps creating {ObjectLabel.Of(key.Resource, key.Name)}, which fails or is "
                + "deleted each time; see the events of that object");
        }

        return null;
    }

    private ReconcileLoop? CountRejections(IReadOnlyList<PlanWrite> changes)
    {
        if (FindReplaced(changes) is not { } pod) return null;
        IsSuspect = true;
        if (++_rejectionCount < RejectionsMax) return null;
        var cause = $"{pod.Status.Reason}: {pod.Status.Message}".TrimEnd(' ', ':', '.');
        var description = $"keeps creating pods that node {pod.Spec.NodeName} rejects ({cause}); if they have "
            + "spec.nodeName, use a nodeSelector instead, so that they can wait";
        return new(description, later => FindReplaced(later) is not null);
    }

    // Returns the rejected pod that these writes replace, and forgets it.
    private Pod? FindReplaced(IReadOnlyList<PlanWrite> changes)
    {
        if (_failure is null || !changes.Any(one => IsCreate(one) && one.Key.Resource == Pod.Resource)) return null;
        var pod = _failure.As<Pod>();
        _failure = null;

        // A Job places the replacement of such a task on another node.
        var isMoved = pod.Metadata.ControllerRef?.Kind == "Job" && pod.Status.Conditions.IsTrue("DisruptionTarget");
        return RejectedPods.Includes(pod) && !isMoved ? pod : null;
    }

    private ReconcileLoop? CountChain(ResourceKey own, IReadOnlyList<PlanWrite> changes)
    {
        // Children that add up while the status changes are a rollout or a sweep.
        var isProgress = changes.Contains(new(own, WriteVerb.PatchStatus))
            && changes.All(change => change.Verb != WriteVerb.Delete);
        var created = changes.Where(IsCreate).Select(change => change.Key).ToList();
        if (isProgress || created is not [var latest, ..] || _chain.Count > ChainLengthMax * SampleSize) return null;
        _hasCreated = true;
        _chain.UnionWith(created);
        if (!_isTriggered || ++_chainLength < ChainLengthMax) return null;
        var description = "keeps creating objects with new names, such as "
            + $"{ObjectLabel.Of(latest.Resource, latest.Name)}; look for a name that is random or has the current time";
        return new(description, later => later.Any(IsCreate));
    }

    private static bool IsCreate(PlanWrite change) => change.Verb == WriteVerb.Create;

    private void OnProgress()
    {
        _rejectionCount = 0;
        EndChain();
    }

    private void ResetCounts()
    {
        _countsByName.Clear();
        _rejectionCount = 0;
        IsSuspect = false;
    }

    private void EndChain()
    {
        _chain.Clear();
        _chainLength = 0;
    }
}
