using ControlPlane.Api.Control;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>Finds the custom objects that are not ready, or that their controller fails on or does not see.</summary>
internal static class CustomProblems
{
    public static ClusterProblem? Of(CustomView view, DateTimeOffset now)
    {
        var (state, cause, recorded) = view.Readiness;
        var key = view.Item.Key;
        var since = recorded ?? view.Metadata.CreationTimestamp;
        var isRecent = now - since < PodProblem.StartTime;
        return state switch
        {
            CustomState.Failing => New(ProblemRank.ServicePartlyDown, "cannot be reconciled", cause),
            CustomState.Unready when cause.Length > 0 => New(ProblemRank.Waiting, "is not ready", cause),
            CustomState.Unready when isRecent =>
                New(ProblemRank.Warning, "is starting", "It is not ready yet.").AsNotice(),
            CustomState.Unready => New(ProblemRank.Waiting, "is not ready", "Its controller gives no reason."),
            CustomState.Unobserved when recorded is not null && !isRecent =>
                New(ProblemRank.Waiting, "is not reconciled", "No controller has seen its last change."),
            _ => null,
        };

        ClusterProblem New(ProblemRank rank, string what, string reason) =>
            new(key, rank, what, reason, null, NextSteps.Describe(key), since);
    }
}
