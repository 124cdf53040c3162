using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Controllers.Deployments;

/// <summary>
/// Proportional scaling: a Deployment that is scaled during a rollout scales each ReplicaSet in proportion to its size,
/// so that the rollout's risk does not change.
/// </summary>
internal static class ProportionalScaling
{
    /// <param name="active">The sets with replicas. There must be more than one.</param>
    public static void Scale(Deployment deployment, RolloutLimits limits, IReadOnlyList<PlannedReplicaSet> active)
    {
        var total = Saturating.Sum(active.Select(set => set.Replicas));
        var allowed = deployment.Replicas > 0 ? deployment.Replicas + limits.MaxSurge : 0;
        var toAdd = allowed - total;
        // The largest set gets the rounding remainder. Ties go to the newest when scaling up and the oldest when
        // scaling down.
        var byAge = active.OrderByDescending(set => set.Replicas);
        var ordered = (toAdd > 0 ? byAge.ThenByDescending(CreationOf) : byAge.ThenBy(CreationOf))
            .ThenBy(set => set.Name, StringComparer.Ordinal).ToList();
        var added = 0;
        var sizes = new int[ordered.Count];
        for (var i = 0; i < ordered.Count; i++)
        {
            var share = ShareOf(ordered[i], deployment, limits, toAdd, added);
            sizes[i] = ordered[i].Replicas + share;
            added += share;
        }

        sizes[0] = Math.Max(0, sizes[0] + (toAdd - added));
        for (var i = 0; i < ordered.Count; i++) ordered[i].Scale(sizes[i]);
    }

    private static int ShareOf(PlannedReplicaSet set, Deployment deployment, RolloutLimits limits, int toAdd, int added)
    {
        if (set.Replicas == 0 || toAdd == added) return 0;
        var share = FractionOf(set, deployment, limits);
        var left = toAdd - added;
        return toAdd > 0 ? Math.Min(share, left) : Math.Max(share, left);
    }

    private static int FractionOf(PlannedReplicaSet set, Deployment deployment, RolloutLimits limits)
    {
        if (deployment.Replicas == 0) return -set.Replicas;
        var before = Revisions.Number(set.Set, Revisions.MaxReplicas) ?? deployment.Status.Replicas;
        if (before <= 0) return 0;
        var size = (double)set.Replicas * (deployment.Replicas + limits.MaxSurge) / before;
        return (int)Math.Round(size, MidpointRounding.AwayFromZero) - set.Replicas;
    }

    private static DateTimeOffset CreationOf(PlannedReplicaSet set) => set.Set.Metadata.CreationTimestamp;
}
