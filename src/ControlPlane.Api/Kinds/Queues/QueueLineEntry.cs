using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Api.Kinds.Queues;

/// <summary>Identifies work in <see cref="QueueStatus.Line"/>, without names that other teams may not read.</summary>
internal static class QueueLineEntry
{
    public static string Of(Pod pod) => pod.Metadata.ControllerRef?.Uid ?? pod.Metadata.Uid;
}
