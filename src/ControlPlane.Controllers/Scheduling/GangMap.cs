using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;
using ControlPlane.Client.Informers;
using ControlPlane.Scheduler.Columns;

namespace ControlPlane.Controllers.Scheduling;

/// <summary>Finds the gang of each pod that names a PodGroup, and joins gangs into trees.</summary>
internal sealed class GangMap(NodeTable nodes)
{
    private readonly Dictionary<(string Kind, string? Namespace, string Name), Gang> _gangs = [];

    public IReadOnlyCollection<Gang> All => _gangs.Values;

    /// <summary>Takes over a change of a PodGroup or a CompositePodGroup.</summary>
    public void Apply(CacheChange change)
    {
        var gang = Of(change.Latest.Key);
        var parentName = gang.ParentName;
        gang.Apply(change.New, nodes);
        Join(gang);
        if (gang.IsComposite && parentName is not null && parentName != gang.ParentName)
        {
            // It may have been a link of a circle.
            foreach (var other in All.Where(other => other.IsInCircle).ToList()) Join(other);
        }

        Trim(gang);
    }

    /// <summary>Forgets a gang if it has no group, pods or parts any more.</summary>
    public void Trim(Gang? gang)
    {
        if (gang is { IsEmpty: true }) _gangs.Remove(NameOf(gang.Key));
    }

    /// <summary>Takes over that a pod has ended on its node.</summary>
    public void End(Pod pod)
    {
        if (GroupOf(pod) is { } key) _gangs.GetValueOrDefault(NameOf(key))?.End();
    }

    /// <summary>Null: the pod is in no group.</summary>
    public Gang? Of(Pod pod) => GroupOf(pod) is { } key ? Of(key) : null;

    /// <summary>The gang of a group, which need not exist.</summary>
    public Gang Of(ResourceKey group)
    {
        if (!_gangs.TryGetValue(NameOf(group), out var gang)) _gangs.Add(NameOf(group), gang = new(group));
        return gang;
    }

    private void Join(Gang gang)
    {
        var before = gang.Parent;
        var parent = gang.ParentName is { } name
            ? Of(new ResourceKey(CompositePodGroup.Resource, gang.Key.Namespace, name))
            : null;
        gang.MoveUnder(parent?.Upwards.Contains(gang) == true ? null : parent);
        Trim(before);
    }

    private static ResourceKey? GroupOf(Pod pod) => pod.Spec.SchedulingGroup?.PodGroupName is { Length: > 0 } name
        ? new(PodGroup.Resource, pod.Metadata.Namespace, name)
        : null;

    private static (string, string?, string) NameOf(ResourceKey key) =>
        (key.Resource.Kind.Kind, key.Namespace, key.Name);
}
