namespace ControlPlane.Placement.Queues;

/// <summary>The dominant share ÷ weight of what a queue runs, without and with one more pod.</summary>
internal readonly record struct SideShare(double Now, double WithPod)
{
    /// <summary>Returns whether the pod may take capacity from a sibling, which then cannot take it back.</summary>
    /// <param name="kept">The sibling's share without the victim.</param>
    /// <remarks>
    /// If <c>a</c> runs 6 equal pods and <c>b</c> runs 3, <c>b</c> may take one (5 and 4), but not a second (4 and 5).
    /// The second condition is for a pod that does not raise its queue's share, which equal queues would pass back and
    /// forth.
    /// </remarks>
    public bool CanTakeFrom(double kept) =>
        kept >= WithPod * (1 - Guarantees.Rounding) && kept > Now * (1 + Guarantees.Rounding);
}
