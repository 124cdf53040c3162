using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Holds;

/// <summary>The hold of one task of a framework. If it starts, the caller must turn it into an offer.</summary>
internal sealed class TaskHold(ClusterState state, TaskNomination task) : Hold
{
    protected override bool IsPossible => task.Queue is not null && task.Framework.StillWants(task.Size, task.NodeName)
        && task.Framework.Size.IsAdmittedBy(state.Nodes, state.Nodes.RowOf(task.NodeName));

    protected override bool CanBecomeFree => Capacity.IsBeingFreed;

    private NominatedCapacity Capacity => new(state, task.Size, task.Queue, task.NodeName);

    public override void Release() => state.Nominations.Remove(task);

    protected override bool TryStartInPlace()
    {
        task.Gpus = Capacity.Check(task.Gpus, out var isFree);
        return isFree;
    }
}
