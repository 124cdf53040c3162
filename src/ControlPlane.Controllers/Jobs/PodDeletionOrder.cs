using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Controllers.Jobs;

/// <summary>
/// Orders pods for deletion, least valuable first: unbound before bound, pending before running, not ready before
/// ready, newer before older.
/// </summary>
internal sealed class PodDeletionOrder : IComparer<Pod>
{
    public static readonly PodDeletionOrder Instance = new();

    public int Compare(Pod? left, Pod? right)
    {
        Invariant.That(left is not null && right is not null);
        var order = left.IsBound.CompareTo(right.IsBound);
        if (order == 0) order = IsRunning(left).CompareTo(IsRunning(right));
        if (order == 0) order = left.IsReady.CompareTo(right.IsReady);
        if (order == 0) order = right.Metadata.CreationTimestamp.CompareTo(left.Metadata.CreationTimestamp);
        return order != 0 ? order : string.CompareOrdinal(right.Metadata.Name, left.Metadata.Name);
    }

    private static bool IsRunning(Pod pod) => pod.Status.Phase == PodPhase.Running;
}
