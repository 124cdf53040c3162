using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Simulation;

/// <summary>Makes the views of simulated pods small: one agent may play a million. One caller.</summary>
internal sealed class PodTrimmer
{
    private PodStatus? _last;

    /// <summary>A pod without the statuses of its containers, which the agent reads only when it takes the pod on. The
    /// rest of the status is mostly that of the pod before, and is then shared.</summary>
    /// <param name="earlier">The state of the same pod that the agent has; its texts are kept.</param>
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
