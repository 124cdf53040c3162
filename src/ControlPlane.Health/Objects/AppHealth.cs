using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>The verdict on one app, which <c>app status</c> and the dashboard share.</summary>
/// <param name="Problems">The most severe first.</param>
internal sealed record AppHealth(IReadOnlyList<ClusterProblem> Problems)
{
    /// <summary>A failed backup or Job is only a warning, because visitors do not notice it.</summary>
    public string State => Problems switch
    {
        [] => "healthy",
        [{ IsDown: true }, ..] => "down",
        _ => IsFailing ? "degraded" : "warning",
    };

    public bool IsFailing => Problems is [{ Rank: <= ProblemRank.ServicePartlyDown }, ..];

    public static AppHealth Of(ClusterSnapshot cluster, string @namespace, string app) =>
        new([.. cluster.ProblemsByApp[(@namespace, app)]]);
}
