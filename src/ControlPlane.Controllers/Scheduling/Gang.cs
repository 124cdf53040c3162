using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Api.Kinds.Workloads;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Neighbours;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Controllers.Scheduling;

/// <summary>The pods that name one PodGroup, or all pods below one CompositePodGroup.</summary>
/// <param name="key">The group's kind and name.</param>
internal sealed class Gang(ResourceKey key)
{
    private readonly List<Gang> _parts = [];
    private readonly SortedSet<ScheduledPod> _waiting = new(ScheduledPod.QueueOrder);
    private readonly HashSet<ScheduledPod> _holders = [];
    private (long Room, object Queues) _refusedAt;
    private bool _endsTogether;

    public ResourceKey Key => key;

    public string Name => key.Name;

    /// <summary>Its members are groups, not pods.</summary>
    public bool IsComposite { get; } = key.Resource.Kind == CompositePodGroup.Resource.Kind;

    /// <summary>The word for its members in messages.</summary>
    public string Members => IsComposite ? "groups" : "pods";

    /// <summary>The CompositePodGroup that it names. Null: none.</summary>
    public string? ParentName { get; private set; }

    /// <summary>Null: it names none, or <see cref="IsInCircle"/>.</summary>
    public Gang? Parent { get; private set; }

    /// <summary>The parent that it names is a part of it. Its pods wait.</summary>
    public bool IsInCircle => ParentName is not null && Parent is null;

    /// <summary>This gang and those of which it is a part, from the bottom up.</summary>
    public IEnumerable<Gang> Upwards
    {
        get
        {
            for (var gang = this; gang is not null; gang = gang.Parent) yield return gang;
        }
    }

    /// <summary>It lies deeper in its tree than is allowed, and does not start as a gang.</summary>
    public bool IsTooDeep => Upwards.Skip(Workload.LevelsMax).Any();

    /// <summary>The highest gang, from this one up, that has not started. Null: each pod is placed by itself.</summary>
    public Gang? StartsWith => Upwards.LastOrDefault(gang => !gang.HasStarted);

    /// <summary>The highest gang, from this one up, that ends as a whole. Null: each pod ends by itself.</summary>
    public Gang? EndsWith => Upwards.LastOrDefault(gang => gang._endsTogether);

    /// <summary>Null: there is no such group (yet).</summary>
    public ResourceObject? Group { get; private set; }

    /// <summary>Keeps its pods in one domain. Null: they may be anywhere.</summary>
    public TogetherRule? Together { get; private set; }

    /// <summary>The number of members that start together.</summary>
    public int MinCount { get; private set; } = int.MaxValue;

    /// <summary>Each member is placed by itself: enough of them have had a node at once, or they need not wait for
    /// each other.</summary>
    public bool HasStarted => IsWhole || (MinCount == 1 && !IsInCircle);

    /// <summary>Enough pods have had a node at once. One that has or had a node proves it: none gets one
    /// before.</summary>
    public bool IsWhole { get; private set; }

    /// <summary>The server knows that it is whole.</summary>
    public bool IsReported { get; set; }

    /// <summary>The pods of the gang that have a node. Those for which room is only kept are not among them.</summary>
    public IReadOnlyCollection<ScheduledPod> Holders => _holders;

    public int HolderCount => _holders.Count;

    /// <summary>The pods that wait or have a node.</summary>
    public IEnumerable<ScheduledPod> Pods => _waiting.Concat(_holders);

    /// <summary>The first of those that wait. Null: none does.</summary>
    public ScheduledPod? First => _waiting.Min;

    /// <summary>The pods for which room is kept until it is enough for all. Empty: none is kept.</summary>
    public List<ScheduledPod> Kept { get; } = [];

    /// <summary>Its last turn of having room kept. 0: it has had none.</summary>
    public long LastTurn { get; set; }

    /// <summary>The number of pods that wait, or of parts of which enough pods wait.</summary>
    public int WaitingMemberCount => IsComposite ? _parts.Count(part => part.HasEnough) : _waiting.Count;

    /// <summary>Its members wait for each other and for no gang above, and all that are needed are there.</summary>
    public bool IsReady => !HasStarted && Kept.Count == 0 && StartsWith == this && HasEnough;

    public bool IsEmpty =>
        Group is null && HolderCount == 0 && _waiting.Count == 0 && Kept.Count == 0 && _parts.Count == 0;

    private bool HasEnough => !IsInCircle && !IsTooDeep && WaitingMemberCount >= MinCount;

    /// <summary>Lists the pods with which a gang that is ready can start.</summary>
    /// <param name="canTry">False for a pod that is known to find no room.</param>
    /// <returns>Null: too few are left.</returns>
    public (List<ScheduledPod> Pods, GangShape Shape)? Starters(Predicate<ScheduledPod> canTry)
    {
        var pods = new List<ScheduledPod>();
        if (AddStarters(pods, canTry) is not { } shape) return null;
        // The first part that starts chooses the domains of the groups above it.
        foreach (var above in Upwards.Skip(1)) shape = new([shape], 1, above.Together);
        return (pods, shape);
    }

    /// <summary>Takes over the newest state of the group. Null: it is gone.</summary>
    public void Apply(ResourceObject? group, NodeTable nodes)
    {
        if (group is null || group.Uid != Group?.Uid) (Together, IsWhole) = (null, false);
        Group = group;
        var spec = IsComposite ? group?.As<CompositePodGroup>().Spec : group?.As<PodGroup>().Spec;
        var status = IsComposite ? group?.As<CompositePodGroup>().Status : group?.As<PodGroup>().Status;
        MinCount = spec?.MinCount ?? int.MaxValue;
        ParentName = spec?.ParentCompositePodGroupName;
        _endsTogether = spec?.EndsTogether == true;
        IsReported = status?.Conditions.IsTrue(PodGroupStatus.InitiallyScheduledOf(key.Resource)) == true;
        IsWhole |= group is not null && (IsReported || HolderCount > 0);
        if (spec?.TopologyKey is { } label) Together ??= new(new(), nodes.TopologyOf(label), group!.Uid);
        ForgetRefusals();
    }

    /// <summary>Makes it a part of another gang, with its pods. No room may be kept for them.</summary>
    /// <param name="parent">Null: of none.</param>
    public void MoveUnder(Gang? parent)
    {
        if (parent == Parent) return;
        foreach (var above in Upwards.Skip(1))
        {
            foreach (var pod in _waiting) above._waiting.Remove(pod);
            above._holders.ExceptWith(_holders);
        }

        Parent?._parts.Remove(this);
        Parent = parent;
        parent?._parts.Add(this);
        foreach (var above in Upwards.Skip(1))
        {
            foreach (var pod in _waiting) above._waiting.Add(pod);
            above._holders.UnionWith(_holders);
            above.IsWhole |= IsWhole;
        }

        ForgetRefusals();
    }

    /// <summary>Follows a pod of this PodGroup from one phase to the next.</summary>
    public void Follow(ScheduledPod pod, SchedulingPhase before, SchedulingPhase next)
    {
        var hasNode = next is not (SchedulingPhase.Uncounted or SchedulingPhase.Waiting or SchedulingPhase.Nominated);
        foreach (var gang in Upwards)
        {
            if (before == SchedulingPhase.Waiting) gang._waiting.Remove(pod);
            if (next == SchedulingPhase.Waiting) gang._waiting.Add(pod);
            if (hasNode) gang._holders.Add(pod);
            else gang._holders.Remove(pod);
            if (next != SchedulingPhase.Nominated) gang.Kept.Remove(pod);
            gang.IsWhole |= gang.HolderCount > 0;
        }

        // This part may fit where the others did not.
        if (before == SchedulingPhase.Uncounted && _waiting.Count == MinCount) Parent?.ForgetRefusals();
    }

    /// <summary>A pod of the gang has ended on its node.</summary>
    public void End()
    {
        foreach (var gang in Upwards) gang.IsWhole = true;
    }

    /// <summary>Remembers that there was no room for all.</summary>
    public void Refuse(ClusterState state) => _refusedAt = (state.Nodes.RoomVersion, state.Queues.Tree);

    /// <summary>Whether nothing has changed since that could give room.</summary>
    public bool IsRefused(ClusterState state) => _refusedAt == (state.Nodes.RoomVersion, state.Queues.Tree);

    public override string ToString() => $"{key.Resource.Kind.Kind} \"{Name}\"";

    private void ForgetRefusals()
    {
        foreach (var gang in Upwards) gang._refusedAt = default;
    }

    private GangShape? AddStarters(List<ScheduledPod> pods, Predicate<ScheduledPod> canTry)
    {
        if (!HasEnough) return null;
        var before = pods.Count;
        if (IsComposite)
        {
            var parts = _parts.OrderBy(part => part.Name, StringComparer.Ordinal)
                .Select(part => part.AddStarters(pods, canTry)).OfType<GangShape>().ToList();
            if (parts.Count >= MinCount) return new(parts, MinCount, Together);
        }
        else
        {
            pods.AddRange(_waiting.Take(MinCount).Where(pod => canTry(pod)));
            if (pods.Count - before == MinCount) return new(MinCount, Together);
        }

        pods.RemoveRange(before, pods.Count - before);
        return null;
    }
}
