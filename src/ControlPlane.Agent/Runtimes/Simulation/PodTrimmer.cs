using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Runtimes.Simulation;

/// <summary>Reduces the memory of simulated pods, since one agent can simulate a million. Not thread-safe.</summary>
internal sealed class PodTrimmer
{
    private PodStatus? _last;

    /// <summary>
    /// Returns the pod without container statuses, which the agent needs only when it first accepts a pod. The rest of
    /// the status usually equals the previous pod's, in which case the object is shared.
    /// </summary>
    /// <param name="earlier">The agent's current copy of the same pod, whose strings are reused.</param>
    public Pod Trim(Pod pod, Pod earlier)
    {
        var status = pod.Status with { InitContainerStatuses = [], ContainerStatuses = [] };
        if (status != _last) _last = status;
        return new()
        {
            Metadata = pod.Metadata with { Name = earlier.Metadata.Name, Uid = earlier.Metadata.Uid },
            Spec = pod.Spec == earlier.Spec ? earlier.Spec : pod.Spec,
            Status = _last,
        };
    }
}
