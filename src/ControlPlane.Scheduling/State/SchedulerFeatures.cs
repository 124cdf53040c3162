using ControlPlane.Api.Kinds.ConfigMaps;

namespace ControlPlane.Scheduling.State;

/// <summary>The switches that the scheduler only reads, so that a change of one invalidates no cache.</summary>
internal readonly struct SchedulerFeatures(ClusterSettings settings)
{
    public bool MarksReclaimed { get; } = settings.IsEnabled(ClusterFeature.JobReclaim);

    public bool HasLastingReservations { get; } = settings.IsEnabled(ClusterFeature.LastingReservations);

    public bool PromotesBorrowers { get; } = settings.IsEnabled(ClusterFeature.BorrowerPromotion);

    public bool RebalancesReplicas { get; } = settings.IsEnabled(ClusterFeature.RebalanceReplicas);

    public bool KeepsGangsWhole { get; } = settings.IsEnabled(ClusterFeature.WholeGangs);

    public bool RefinesVictims { get; } = settings.IsEnabled(ClusterFeature.VictimChoice);

    public bool BoundsGracePeriods { get; } = settings.IsEnabled(ClusterFeature.QueueBounds);

    public bool RecordsUsers { get; } = settings.IsEnabled(ClusterFeature.UsageByUser);

    public bool AllowsLevel7 { get; } = settings.IsEnabled(ClusterFeature.VersionLevel7);

    public bool AllowsLevel8 { get; } = settings.IsEnabled(ClusterFeature.VersionLevel8);
}
