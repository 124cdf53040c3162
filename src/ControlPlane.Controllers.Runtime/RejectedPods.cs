using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Controllers.Runtime;

/// <summary>The pods that their node has failed without starting them, for example because they do not fit.</summary>
internal static class RejectedPods
{
    public static bool Includes(Pod pod) =>
        pod.IsBound && pod.Status is { Phase: PodPhase.Failed, Reason.Length: > 0, ContainerStatuses.IsEmpty: true };
}
