using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>The verdict on one app, which <c>app status</c> and the dashboard share.</summary>
/// <param name="Problems">The most severe first.</param>
internal sealed record AppHealth(IReadOnlyList<ClusterProblem> Problems)
{
    /// <summary>A failed backup or Job is only a warning, because visitors do not notice it.</summary>
    public string State => Problems switch
    {
        [] => IsUnknown ? "unknown" : "healthy",
        [{ IsDown: true }, ..] => "down",
        _ => IsFailing ? "degraded" : "warning",
    };

    /// <summary>Whether its pods could not be read, or only in a state that may be out of date.</summary>
    public bool IsUnknown { get; private init; }

    public bool IsFailing => Problems is [{ Rank: <= ProblemRank.ServicePartlyDown }, ..];

    public static AppHealth Of(ClusterSnapshot cluster, string @namespace, string app) =>
        new([.. cluster.ProblemsByApp[(@namespace, app)]])
        {
            IsUnknown = cluster.UnwatchedProblems.Any(problem => problem.ConcernsAll)
                || !cluster.May(new("list", Pod.Resource, @namespace)),
        };
}
