using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Kinds.VolumeCopies;

/// <summary>
/// Keeps a restored cluster from acting as its original (ADR 245). It is a <see cref="ScheduleHold"/> with a wider
/// scope, which only a restore can write.
/// </summary>
internal static class ClusterHold
{
    public const string ScopeKey = "scope", Scope = "cluster";

    /// <summary>The leader sets it to the time at which it has prepared the cluster for new nodes.</summary>
    public const string SinceKey = "since";

    /// <summary>
    /// Present if the restore replaces its original's servers, so that the leader ends the hold by itself. With the
    /// value <see cref="KeepsSchedules"/>, the schedules stay held.
    /// </summary>
    public const string InPlaceKey = "in-place", KeepsSchedules = "hold-schedules";

    /// <summary>The scheduling gate of the pods that are held.</summary>
    public const string Gate = "controlplane.dev/hold";

    /// <summary>A NetworkPolicy with this name voids the egress rules of the namespace's others.</summary>
    public const string PolicyName = "controlplane-hold";

    public const string ResumeCommand = "controlplane backup resume";

    public const string Message = $"the cluster is held after a restore; to end that, run: {ResumeCommand}";

    /// <summary>How often a leader that is not held writes to the backup storage, even if it has no backup.</summary>
    public static readonly TimeSpan HeartbeatInterval = TimeSpan.FromMinutes(5);

    public static ResourceKey Key => ScheduleHold.Key;

    /// <param name="record">The ConfigMap, or null.</param>
    public static bool IsIn(JsonObject? record) => record.Text("data", ScopeKey) == Scope;

    /// <inheritdoc cref="IsIn(JsonObject)"/>
    public static bool IsIn(ConfigMap? record) => record?.Data?.GetValueOrDefault(ScopeKey) == Scope;
}
