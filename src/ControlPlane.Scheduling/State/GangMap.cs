using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Scheduling.State;

/// <summary>Maps pods to their gangs by PodGroup, and links gangs into trees.</summary>
internal sealed class GangMap(NodeTable nodes)
{
    private readonly Dictionary<(string Kind, string? Namespace, string Name), Gang> _gangs = [];

    public IReadOnlyCollection<Gang> All => _gangs.Values;

    /// <summary>Applies a change to a PodGroup or CompositePodGroup.</summary>
    public void Apply(ClusterChange change)
    {
        var gang = Of(change.Latest.Key);
        var parentName = gang.ParentName;
        gang.Apply(change.New, nodes);
        LinkToParent(gang);
        if (gang.IsComposite && parentName is not null && parentName != gang.ParentName)
        {
            // The change may have broken a cycle.
            foreach (var other in All.Where(other => other.IsInCycle).ToList()) LinkToParent(other);
        }

        Trim(gang);
    }

    /// <summary>Removes a gang that no longer has a group, pods or children.</summary>
    public void Trim(Gang? gang)
    {
        if (gang is { IsEmpty: true }) _gangs.Remove(NameOf(gang.Key));
    }

    /// <summary>Records that a pod has finished on its node.</summary>
    public void OnPodFinished(Pod pod) => Find(pod)?.OnPodFinished();

    /// <summary>Returns the pod's gang if that is known, and otherwise null.</summary>
    public Gang? Find(Pod pod) => GroupOf(pod) is { } key ? _gangs.GetValueOrDefault(NameOf(key)) : null;

    /// <summary>Returns the pod's gang, or null if it is not in a group.</summary>
    public Gang? Of(Pod pod) => GroupOf(pod) is { } key ? Of(key) : null;

    /// <summary>Returns the gang of a group, which need not exist.</summary>
    public Gang Of(ResourceKey group)
    {
        if (!_gangs.TryGetValue(NameOf(group), out var gang)) _gangs.Add(NameOf(group), gang = new(group));
        return gang;
    }

    private void LinkToParent(Gang gang)
    {
        var before = gang.Parent;
        var parent = gang.ParentName is { } name
            ? Of(new ResourceKey(CompositePodGroup.Resource, gang.Key.Namespace, name))
            : null;
        gang.MoveUnder(parent?.SelfAndAncestors.Contains(gang) == true ? null : parent);
        Trim(before);
    }

    private static ResourceKey? GroupOf(Pod pod) => pod.Spec.SchedulingGroup?.PodGroupName is { Length: > 0 } name
        ? new(PodGroup.Resource, pod.Metadata.Namespace, name)
        : null;

    private static (string, string?, string) NameOf(ResourceKey key) =>
        (key.Resource.Kind.Kind, key.Namespace, key.Name);
}
