namespace ControlPlane.Api.Kinds.Jobs;

/// <summary>What the loss of a pod to a drain or to another queue means for its Job.</summary>
internal static class JobEviction
{
    /// <summary>Returns false for a backoff limit of 0, which asks that the work never runs twice.</summary>
    public static bool MayRunAgain(JobSpec spec) => spec.BackoffLimit != 0 && spec.BackoffLimitPerIndex != 0;

    /// <summary>Returns whether evicting a pod fails its Job, or its index.</summary>
    public static bool Fails(JobSpec spec)
    {
        var action = spec.PodFailurePolicy?.Rules
            .FirstOrDefault(rule => rule.OnPodConditions.Any(pattern => pattern.Type == "DisruptionTarget"))?.Action;
        return action is "FailJob" or "FailIndex" || (action != "Ignore" && !MayRunAgain(spec));
    }
}
