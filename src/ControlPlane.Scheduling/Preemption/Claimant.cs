using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Preemption;

/// <summary>The pod or framework for which pods are preempted.</summary>
/// <param name="Kind"><c>pod</c> or <c>framework</c>.</param>
/// <param name="NodeName">The node on which it is nominated, or null.</param>
/// <param name="Guarantee">The name of the queue whose guarantee it claims, or null.</param>
internal sealed record Claimant(string Kind, string Id, PodQueue Queue, string? NodeName, string? Guarantee)
{
    public static Claimant Of(ScheduledPod pod) => new("pod", pod.Pod.Uid, pod.Queue, pod.NodeName, pod.Guarantee);

    public static Claimant Of(ClusterState state, TaskNomination task) => new("framework", $"{task.Framework.Name}",
        state.Queues.Of(task.Framework.Name.Namespace!), task.NodeName, task.Guarantee);
}
