using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>The verdict on one app, which <c>app status</c> and the dashboard share.</summary>
/// <param name="Problems">The most severe first.</param>
internal sealed record AppHealth(IReadOnlyList<ClusterProblem> Problems)
{
    /// <summary>A failed backup or Job is only a warning, because visitors do not notice it.</summary>
    public string State => Problems switch
    {
        [] when IsUnknown => "unknown",
        _ when IsStopped && !Problems.Any(IsFailureBesidesService) => "stopped",
        [] => "healthy",
        [{ IsDown: true }, ..] => "down",
        _ => IsFailing ? "degraded" : "warning",
    };

    /// <summary>Whether its pods could not be read, or only in a state that may be out of date.</summary>
    public bool IsUnknown { get; private init; }

    /// <summary>Whether its <c>web</c> process is scaled to 0.</summary>
    public bool IsStopped { get; private init; }

    public bool IsFailing => Problems is [{ Rank: <= ProblemRank.ServicePartlyDown }, ..];

    public static AppHealth Of(ClusterSnapshot cluster, string @namespace, string app) =>
        new([.. cluster.ProblemsByApp[(@namespace, app)]])
        {
            IsUnknown = cluster.UnwatchedProblems.Any(problem => problem.ConcernsAll)
                || !cluster.May(new("list", Pod.Resource, @namespace)),
            IsStopped = cluster.Find(new ResourceKey(Deployment.Resource, @namespace, $"{app}-web")) is
            { View: Deployment { Replicas: 0 } } web && AppProblems.AppOf(web) == app,
        };

    private static bool IsFailureBesidesService(ClusterProblem problem) =>
        problem.Rank <= ProblemRank.ServicePartlyDown && problem.About.Resource != Service.Resource;
}
