using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Patches;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Controllers.Scheduler.Rebalancing;

internal enum MoveOutcome
{
    Started,

    /// <summary>The workload is changing, so the move is planned again soon.</summary>
    Postponed,

    /// <summary>An obstacle was reported, or the workload is not meant to move.</summary>
    Blocked,
}

/// <summary>Starts and cancels moves through the API. It never reads the scheduler's state.</summary>
internal sealed class MoveWriter(ControllerContext context)
{
    public async Task<MoveOutcome> StartAsync(Move move, CancellationToken cancellationToken)
    {
        var pod = move.Pod;
        var set = await OwnerOfAsync<ReplicaSet>(pod, cancellationToken);
        var deployment = set is null ? null : await OwnerOfAsync<Deployment>(set, cancellationToken);
        if (set is null || deployment is null) return Report(move.Obstacle ?? "it has no Deployment; delete the pod");
        var isPinned = !string.IsNullOrEmpty(set.Spec.Template.Spec.NodeName);
        if (isPinned || ReplicaMove.IsOptedOut(deployment.Metadata)) return MoveOutcome.Blocked;
        if (!IsAtRest(deployment)) return MoveOutcome.Postponed;
        if (Singletons.MustNotRunTwice(pod, deployment)) return Report("its Deployment may not surge; delete the pod");
        if (set.Spec.MinReadySeconds >= PostponedEviction.Timeout.TotalSeconds)
        {
            return Report("its minReadySeconds is five minutes or more; lower it, or delete the pod");
        }

        if ((move.Obstacle ?? await RejectionOfAsync(set, cancellationToken)) is { } obstacle) return Report(obstacle);

        var message = $"Moving from {pod.Spec.NodeName} to {move.Target}, which has fewer replicas";
        await SetConditionAsync(pod, "True", message, cancellationToken);
        Record(pod, "Normal", ReplicaMove.Reason, message);
        return MoveOutcome.Started;

        MoveOutcome Report(string reason)
        {
            RecordFailure(pod, $"Cannot move to {move.Target}, which has fewer replicas: {reason}");
            return MoveOutcome.Blocked;
        }
    }

    /// <summary>Ends a move. The ReplicaSet then deletes the replacement.</summary>
    public async Task CancelAsync(Pod pod, string reason, CancellationToken cancellationToken)
    {
        var message = $"Stays on {pod.Spec.NodeName}: {reason}; the next attempt is in an hour";
        await SetConditionAsync(pod, "False", message, cancellationToken);
        RecordFailure(pod, message);
    }

    private static bool IsAtRest(Deployment deployment) =>
        deployment.Spec.Paused != true && DeploymentRollout.Of(deployment).IsDone;

    private async Task<T?> OwnerOfAsync<T>(IResource owned, CancellationToken cancellationToken)
        where T : class, IResource<T>
    {
        if (owned.Metadata.ControllerRef is not { } reference || reference.Kind != T.Resource.Kind.Kind) return null;
        var owner = await context.Client.FindAsync<T>(owned.Metadata.Namespace, reference.Name, cancellationToken);
        return owner?.Metadata.Uid == reference.Uid ? owner : null;
    }

    // A dry run applies quotas and all other admission, whose rejection would otherwise mark the Deployment as failing.
    private async Task<string?> RejectionOfAsync(ReplicaSet set, CancellationToken cancellationToken)
    {
        var @namespace = set.Metadata.Namespace!;
        var name = $"replacement-{set.Metadata.Uid}";
        var pod = set.Spec.Template.ToPodDocument(@namespace, name, OwnerReference.To(set));
        try
        {
            await context.Client.CreateAsync<Pod>(@namespace, pod, cancellationToken, new WriteQuery(DryRun: true));
            return null;
        }
        catch (ApiException rejection)
        {
            return $"one more pod would be rejected: {rejection.Status.Message}";
        }
    }

    private async Task SetConditionAsync(Pod pod, string status, string message, CancellationToken cancellationToken)
    {
        var condition = new JsonObject
        {
            ["type"] = PostponedEviction.Condition,
            ["status"] = status,
            ["reason"] = ReplicaMove.Reason,
            ["message"] = message,
            ["lastTransitionTime"] = Timestamps.Format(context.Time.GetUtcNow()),
        };
        var patch = new JsonObject
        {
            ["metadata"] = new JsonObject { ["uid"] = pod.Metadata.Uid },
            ["status"] = new JsonObject { ["conditions"] = new JsonArray(condition) },
        };
        await context.Client.PatchAsync(pod.ToKey(), "status", PatchKind.StrategicMerge, PlanExecutor.Encode(patch),
            new(FieldManager: ClusterState.SchedulerName), cancellationToken);
    }

    private void RecordFailure(Pod pod, string message) => Record(pod, "Warning", "NotRebalanced", message);

    private void Record(Pod pod, string type, string reason, string message) =>
        context.Events.Record(ClusterState.SchedulerName, Plan.EventOnCreate(pod, type, reason, message));
}
