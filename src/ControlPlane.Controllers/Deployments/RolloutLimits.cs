using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Deployments;

/// <summary><c>maxSurge</c> and <c>maxUnavailable</c>, resolved to pod counts.</summary>
/// <param name="MaxSurge">Non-negative. The sum with the desired replicas fits in an int.</param>
/// <param name="MaxUnavailable">Between 0 and the desired replicas.</param>
internal readonly record struct RolloutLimits(int MaxSurge, int MaxUnavailable)
{
    private static readonly IntOrString Default = "25%";

    public static RolloutLimits Of(Deployment deployment)
    {
        var replicas = deployment.Replicas;
        if (deployment.Spec.Strategy.IsRecreate) return default;
        var limits = deployment.Spec.Strategy.RollingUpdate;
        var surge = (limits?.MaxSurge ?? Default).CountOf(replicas, roundsUp: true);
        var unavailable = (limits?.MaxUnavailable ?? Default).CountOf(replicas, roundsUp: false);
        // If both were zero, the rollout could never progress.
        if (surge == 0 && unavailable == 0) unavailable = 1;
        return new(Math.Min(surge, int.MaxValue - replicas), Math.Min(unavailable, replicas));
    }
}
