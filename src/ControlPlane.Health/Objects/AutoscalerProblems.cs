using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>Finds the HorizontalPodAutoscalers that lack their target or their metrics.</summary>
internal static class AutoscalerProblems
{
    // New pods have no metrics for a while.
    private static readonly TimeSpan Delay = TimeSpan.FromMinutes(5);

    public static IEnumerable<ClusterProblem> Of(ClusterSnapshot cluster)
    {
        foreach (var item in cluster.Supporting)
        {
            if (item.View is not HorizontalPodAutoscaler autoscaler) continue;
            var failure = autoscaler.Status.Conditions.FirstOrDefault(condition => condition is
            {
                Type: "AbleToScale" or "ScalingActive", Status: "False", Reason: not "ScalingDisabled",
            });
            if (failure is null) continue;
            var since = failure.LastTransitionTime ?? item.Metadata.CreationTimestamp;
            yield return new ClusterProblem(item.Key, ProblemRank.Warning, "cannot scale", failure.Message ?? "", null,
                NextSteps.Describe(item.Key), since)
            {
                Delay = Delay,
            };
        }
    }
}
