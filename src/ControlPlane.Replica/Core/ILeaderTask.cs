using ControlPlane.Store.Commands;

namespace ControlPlane.Replica.Core;

/// <summary>
/// A periodic task that proposes commands on the leader. It ticks on every member, so that a new leader can continue
/// it.
/// </summary>
internal interface ILeaderTask
{
    /// <summary>Advances by one tick and returns the command to propose, or null.</summary>
    /// <param name="isLeading">
    /// True if this member is the leader and has applied an entry of its term, so that its state includes every
    /// acknowledged write. If false, the task must return null.
    /// </param>
    /// <param name="isWaiting">
    /// True if the task's last proposal is still pending. If so, the task must return null.
    /// </param>
    /// <param name="state">The locally applied state.</param>
    Command? Tick(bool isLeading, bool isWaiting, ReplicaState state);
}
