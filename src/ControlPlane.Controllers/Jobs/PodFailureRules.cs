using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Jobs;

/// <summary>
/// Evaluates <c>spec.podFailurePolicy</c> for a failed pod. The first matching rule wins, and the default is
/// <c>Count</c>, or <c>Ignore</c> for a pod that a drain has evicted or another queue has reclaimed.
/// </summary>
internal static class PodFailureRules
{
    /// <summary>Returns the action for a failed pod and the reason for it.</summary>
    public static (string Action, string Reason) Evaluate(JobSpec spec, Pod pod)
    {
        // Losing revocable capacity is expected, and its exit code 137 must not match a rule for real failures.
        if (JobPods.IsDisruptedBorrower(pod)) return ("Ignore", "");
        // The member that stopped the gang is the one failure.
        if (GangStop.IsCompanion(pod)) return ("Ignore", "");

        var wasDisplaced = Reclaiming.WasReclaimed(pod) || PodEviction.WasEvicted(pod);
        var fallback = wasDisplaced && JobEviction.MayRunAgain(spec) ? "Ignore" : "Count";
        if (spec.PodFailurePolicy is not { } policy || pod.Status.Phase != PodPhase.Failed) return (fallback, "");
        for (var index = 0; index < policy.Rules.Length; index++)
        {
            var rule = policy.Rules[index];
            if (rule.OnExitCodes is { } codes)
            {
                if (FindContainer(codes, pod) is not var (container, exitCode)) continue;
                return (rule.Action, $"Container {container} for pod {pod.Metadata.Namespace}/{pod.Metadata.Name} "
                    + $"failed with exit code {exitCode} matching {rule.Action} rule at index {index}");
            }

            if (FindCondition(rule, pod) is { } condition)
            {
                return (rule.Action, $"Pod {pod.Metadata.Namespace}/{pod.Metadata.Name} has condition {condition} "
                    + $"matching {rule.Action} rule at index {index}");
            }
        }

        return (fallback, "");
    }

    private static (string Name, int ExitCode)? FindContainer(OnExitCodes codes, Pod pod)
    {
        foreach (var status in pod.Status.ContainerStatuses.Concat(pod.Status.InitContainerStatuses))
        {
            if (codes.ContainerName is { Length: > 0 } name && status.Name != name) continue;
            // Exit code 0 never matches, even with the NotIn operator.
            if (status.State.Terminated is not { ExitCode: not 0 } terminated) continue;
            if (codes.Values.Contains(terminated.ExitCode) == (codes.Operator == "In"))
            {
                return (status.Name, terminated.ExitCode);
            }
        }

        return null;
    }

    private static string? FindCondition(PodFailurePolicyRule rule, Pod pod)
    {
        foreach (var pattern in rule.OnPodConditions)
        {
            if (pod.Status.Conditions.Find(pattern.Type) is { } condition
                && condition.Status == (pattern.Status ?? "True"))
            {
                return condition.Type;
            }
        }

        return null;
    }
}
