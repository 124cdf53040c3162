using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Simulation.Checking;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>
/// Checks that each identity of a StatefulSet has at most one live pod. The store has one pod per name anyway, so a pod
/// counts as live until its node has reported its containers as stopped, even if the object is gone.
/// </summary>
internal sealed class IdentityLedger
{
    private readonly Dictionary<(string? Namespace, string Name), Pod> _live = [];

    public void Observe(Pod pod)
    {
        var identity = (pod.Metadata.Namespace, pod.Metadata.Name);
        if (_live.TryGetValue(identity, out var live))
        {
            Guarantee.That(live.Metadata.Uid == pod.Metadata.Uid, live, static live =>
                $"pod {live.Metadata.Name} is replaced, although it may still run on {live.Spec.NodeName}");
        }
        else if (pod.Metadata.ControllerRef?.Kind != "StatefulSet")
        {
            return;
        }

        if (pod.Status.ContainerStatuses.Any(status => status.State.Running is not null)) _live[identity] = pod;
        else _live.Remove(identity);
    }
}
