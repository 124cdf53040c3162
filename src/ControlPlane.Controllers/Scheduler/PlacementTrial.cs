using System.Text.Json;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Placement.Kernels;
using ControlPlane.Placement.Rounds;
using ControlPlane.Scheduling.Constraints;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Controllers.Scheduler;

/// <summary>Runs the scheduler's filters on a private copy of the cluster. Not thread-safe.</summary>
public sealed class PlacementTrial
{
    private readonly ClusterState _state;

    private PlacementTrial(ClusterState state) => _state = state;

    /// <param name="isLeaving">Selects the pods that count as gone.</param>
    public static async Task<PlacementTrial> ReadAsync(
        IResourceClient client, Func<Pod, bool> isLeaving, CancellationToken cancellationToken)
    {
        ResourceDescriptor[] applied = [Queue.Resource, Namespace.Resource, Node.Resource];
        ResourceDescriptor[] kinds = [.. applied, .. VolumeConstraints.Kinds, Pod.Resource];
        Dictionary<ResourceDescriptor, IReadOnlyList<ResourceObject>> lists = [];
        foreach (var kind in kinds)
        {
            lists[kind] = (await client.ListAsync(kind, ListQuery.All, cancellationToken)).Items;
        }

        var storage = VolumeConstraints.Kinds.SelectMany(kind => lists[kind]).ToDictionary(item => item.Key);
        var state = new ClusterState(new VolumeConstraints(
            (kind, @namespace, name) => storage.GetValueOrDefault(new(kind, @namespace, name)), kind => lists[kind]));
        var staying = lists[Pod.Resource].Where(item => item.As<Pod>() is { IsBound: true } pod && !isLeaving(pod));
        foreach (var item in applied.SelectMany(kind => lists[kind]).Concat(staying))
        {
            state.Apply(new(null, item));
        }

        state.Refresh();
        return new(state);
    }

    /// <summary>Like <see cref="FindObstacle"/>, without the pods that finish by themselves or rank lower.</summary>
    public string? FindLastingObstacle(IReadOnlyList<Pod> pods, string node)
    {
        var priority = pods.Min(pod => pod.Spec.Priority ?? 0);
        var tier = _state.Queues.Of(pods[0].Metadata.Namespace!).Node?.Tier;
        var leaving = _state.PodsOn(node).Where(Yields).Select(one => one.Pod).ToList();
        foreach (var item in leaving) _state.Apply(new(item, null));
        var obstacle = FindObstacle(pods, node);
        foreach (var item in leaving) _state.Apply(new(null, item));
        return obstacle;

        bool Yields(ScheduledPod other) => other.Priority < priority || other.Queue.Node?.Tier > tier
            || PodWorks.Of(other.Pod.As<Pod>().Spec) == PodWork.Batch;
    }

    /// <summary>Returns why the replacements of some pods could not run together on a node, or null.</summary>
    public string? FindObstacle(IReadOnlyList<Pod> pods, string node)
    {
        if (_state.Nodes.RowOf(node) == BestFit.None) return "the node is missing";
        List<ResourceObject> placed = [];
        try
        {
            foreach (var pod in pods)
            {
                var reason = FitDiagnosis.ReasonOn(_state.Nodes, ClassOf(pod), _state.Nodes.RowOf(node));
                if (reason is not null) return $"pod {pod.Metadata.Name}: {reason}";
                placed.Add(BoundTo(pod, node));
                _state.Apply(new(null, placed[^1]));
            }

            return null;
        }
        finally
        {
            foreach (var item in placed) _state.Apply(new(item, null));
        }
    }

    private PodClass ClassOf(Pod pod)
    {
        var pending = pod with { Spec = pod.Spec with { NodeName = null } };

        // The first call registers the pod's affinity terms, and the refresh counts the pods that match them.
        _state.ClassOf(pending);
        _state.Refresh();
        var wanted = _state.ClassOf(pending);
        return wanted.Regular ?? wanted;
    }

    private static ResourceObject BoundTo(Pod pod, string node)
    {
        var bound = pod with { Spec = pod.Spec with { NodeName = node } };
        var json = JsonSerializer.SerializeToUtf8Bytes(bound, Pod.TypeInfo);
        return new(Pod.Resource, pod.Metadata.Namespace, pod.Metadata.Name, pod.Metadata.Uid, 1, json);
    }
}
