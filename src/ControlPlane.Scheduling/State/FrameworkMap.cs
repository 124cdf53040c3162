using System.Collections.Immutable;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Rounds;

namespace ControlPlane.Scheduling.State;

/// <summary>The frameworks by name, and the pods that count as their tasks.</summary>
internal sealed class FrameworkMap(NodeTable nodes)
{
    // Separate from the pods' classes, because inter-pod rules do not apply to offers.
    private readonly PodClasses _classes = new(nodes);
    private readonly Dictionary<ObjectName, ScheduledFramework> _frameworks = [];
    private readonly Dictionary<ScheduledPod, (ScheduledFramework Of, ImmutableArray<ResourceAmount> Requests)> _tasks =
        [];

    public IReadOnlyCollection<ScheduledFramework> All => _frameworks.Values;

    public ScheduledFramework Of(ObjectName name) =>
        _frameworks.TryGetValue(name, out var known) ? known : _frameworks[name] = new(name, nodes);

    public void Apply(ClusterChange change)
    {
        var framework = Of(change.Name);
        if (change.New?.As<Framework>() is not { Metadata.IsBeingDeleted: false } view)
        {
            framework.Update(null, null, 0);
            Trim(framework);
            return;
        }

        // The status changes constantly and does not affect offers.
        var known = framework.View?.Metadata;
        if (known?.Uid == view.Metadata.Uid && known.Generation == view.Metadata.Generation) return;
        framework.Update(view, TaskClassOf(view), change.Latest.ResourceVersion);
    }

    /// <summary>Recomputes the sizes of tasks if a node has brought a new resource.</summary>
    public void Refresh()
    {
        if (!_classes.IsStale) return;
        _classes.Clear();
        foreach (var framework in All)
        {
            if (framework.View is { } view) framework.Update(view, TaskClassOf(view), 0);
        }
    }

    /// <summary>Recounts a pod after a change. It is a task while it is bound and has a framework's label.</summary>
    public void Count(ScheduledPod pod)
    {
        if (_tasks.Remove(pod, out var before)) before.Of.CountTask(before.Requests, -1);
        if (pod.Phase == SchedulingPhase.Bound
            && pod.Pod.As<Pod>().Metadata.Labels?.GetValueOrDefault(Framework.Label) is { } name)
        {
            var framework = Of(new(pod.Pod.Namespace, name));
            framework.CountTask(pod.Class.Requests, 1);
            _tasks[pod] = (framework, pod.Class.Requests);
        }

        if (before.Of is not null) Trim(before.Of);
    }

    /// <summary>Forgets a deleted framework once nothing refers to it.</summary>
    public void Trim(ScheduledFramework framework)
    {
        if (framework is { View: null, TaskCount: 0, Offers.Count: 0 }) _frameworks.Remove(framework.Name);
    }

    private PodClass TaskClassOf(Framework view)
    {
        var task = new Pod
        {
            Metadata = new() { Namespace = view.Metadata.Namespace },
            Spec = new()
            {
                Containers = [new() { Resources = new() { Requests = view.Spec.Resources } }],
                NodeSelector = view.Spec.NodeSelector,
                Tolerations = view.Spec.Tolerations,
            },
        };
        return _classes.Of(task, null, view.Spec.HostPorts ?? 0);
    }
}
