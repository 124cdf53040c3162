namespace ControlPlane.Controllers.HorizontalPodAutoscalers;

/// <summary>The replica count that one metric proposes.</summary>
/// <param name="Current">The current value, in the target's unit: percent, or milli-units per pod.</param>
/// <param name="AverageMilli">The average usage per pod, in millicores or millibytes.</param>
internal readonly record struct ReplicaProposal(int Replicas, long Current, long AverageMilli)
{
    // The Kubernetes default. Reacting to smaller deviations would cause flapping.
    private const double Tolerance = 0.1;

    /// <summary>Compares pod usage with the target, using the Kubernetes algorithm.</summary>
    /// <param name="replicas">The current desired replica count.</param>
    /// <returns>Null if no ready pod has metrics.</returns>
    public static ReplicaProposal? Of(int replicas, IReadOnlyCollection<MeasuredPod> pods, MetricGoal goal)
    {
        var measured = pods.Where(pod => pod is { IsReady: true, UsedMilli: not null }).ToList();
        if (measured.Count == 0) return null;
        var value = ValueOf(measured, goal);
        var average = measured.Average(pod => (double)pod.UsedMilli!.Value);
        // Casts of a double saturate.
        ReplicaProposal With(int wanted) => new(wanted, (long)value, (long)average);
        var ratio = value / goal.Target;
        var isScaleUp = ratio > 1;
        // Be conservative about pods without metrics: assume no usage when scaling up and full usage when scaling down.
        var assumed = pods.Where(pod => pod is { IsReady: true, UsedMilli: null }).Select(pod => pod with
        {
            UsedMilli = isScaleUp ? 0 : FullUsageOf(pod, goal),
        }).ToList();
        if (isScaleUp) assumed.AddRange(pods.Where(pod => !pod.IsReady).Select(pod => pod with { UsedMilli = 0 }));
        if (assumed.Count > 0)
        {
            measured.AddRange(assumed);
            ratio = ValueOf(measured, goal) / goal.Target;
            if (ratio > 1 != isScaleUp) return With(replicas);
        }

        if (IsWithinTolerance(ratio)) return With(replicas);
        var sum = (int)Math.Min(Math.Ceiling(ratio * measured.Count), int.MaxValue);
        // Pods that have not been created yet are not counted, which could reverse the direction of scaling.
        return With(isScaleUp ? Math.Max(sum, replicas) : Math.Min(sum, replicas));
    }

    /// <param name="ratio">The current value divided by the target.</param>
    public static bool IsWithinTolerance(double ratio) => ratio is >= 1 - Tolerance and <= 1 + Tolerance;

    private static long FullUsageOf(MeasuredPod pod, MetricGoal goal) => goal.IsPercentage
        ? (long)(pod.RequestedMilli * (Math.Max(100.0, goal.Target) / 100))
        : goal.Target;

    private static double ValueOf(List<MeasuredPod> pods, MetricGoal goal)
    {
        var used = pods.Sum(pod => (double)pod.UsedMilli!.Value);
        // Kubernetes divides integers, which decides the count when usage is an exact multiple of the target.
        return Math.Truncate(
            goal.IsPercentage ? used * 100 / pods.Sum(pod => (double)pod.RequestedMilli) : used / pods.Count);
    }
}
